package apikey

import (
	"net/http"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"

	"waggle/client"
	"waggle/feature"
	"waggle/feature/apikey/store"
	"waggle/internal/domain/grant"
	"waggle/internal/domain/keyset"
)

const (
	// Every broker holds all keys in memory.
	maxKeysPerTenant = 1000
	maxKeys          = 10_000
	maxGrantBytes    = 8 << 10
	maxRetiring      = 4

	maxSeconds = 100 * 365 * 24 * 60 * 60
	roleAdmin  = "admin"
)

var (
	validName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._@:-]{0,127}$`)
	roles     = []string{"read-only", "write-only", "read-write", roleAdmin}
)

// Scope says whose keys an administrator manages.
type Scope struct {
	// Tenant is the tenant of the request.
	Tenant uuid.UUID
	// Cluster is set for an operator who has named no tenant. Tenant is then the default tenant, operator keys are
	// included, and a list shows all tenants.
	Cluster bool
}

func invalid(format string, args ...any) error {
	return feature.Refuse(http.StatusBadRequest, "api_keys_bad_request", format, args...)
}

// checkName does not quote the name, which may be a secret in the wrong place.
func checkName(name string) error {
	if keyset.IsSecret(name) {
		return invalid("this looks like a secret; give the key's name, which `waggle api-key list` shows")
	}
	if !validName.MatchString(name) {
		return invalid("a key's name must be 1 to 128 letters, digits and . _ @ : -, and begin with a letter or digit")
	}
	return nil
}

func checkSeconds(what string, seconds int64) error {
	if seconds < 0 || seconds > maxSeconds {
		return invalid("the %s must be between 0 and 100 years", what)
	}
	return nil
}

func after(now time.Time, seconds int64) time.Time {
	return now.Add(time.Duration(seconds) * time.Second)
}

// newKey validates a request, and returns its key without a secret or times.
func newKey(scope Scope, request client.CreateAPIKeyRequest) (*store.Key, error) {
	if err := checkName(request.Name); err != nil {
		return nil, err
	}
	if err := checkSeconds("expiry", request.ExpiresInSeconds); err != nil {
		return nil, err
	}

	grants, err := grant.Parse(request.Grants)
	switch {
	case err != nil:
		return nil, invalid("%v", err)
	case len(strings.Join(request.Grants, "")) > maxGrantBytes:
		return nil, invalid("the grants exceed %d bytes; use a prefix followed by *", maxGrantBytes)
	case request.Role == "" && grants.Empty():
		return nil, invalid("the key would allow nothing; give it a grant or a role")
	case request.Role != "" && !slices.Contains(roles, request.Role):
		return nil, invalid("unknown role %.64q; the roles are %s", request.Role, strings.Join(roles, ", "))
	case request.Operator && !scope.Cluster:
		return nil, feature.Refuse(http.StatusForbidden, "operator_required",
			"only an operator can create an operator key, and the request must name no tenant")
	}

	return &store.Key{
		ID: uuid.New(), Tenant: scope.Tenant, Name: request.Name, Role: request.Role, Grants: grants.Strings(),
		Operator: request.Operator || scope.Cluster && request.Role == roleAdmin,
	}, nil
}

// retire makes all of a key's secrets end with the overlap at the latest. It extends none. Secrets of earlier rotations
// are kept, so that repeating a rotation whose response was lost does not lock the clients out.
func retire(key *store.Key, now, overlapEnd time.Time) error {
	current := store.Retiring{Hash: key.Hash, Until: overlapEnd}
	if key.ExpiresAt != nil {
		current.Until = *key.ExpiresAt
	}

	var kept []store.Retiring
	for _, secret := range append(key.Retiring, current) {
		if secret.Until.After(overlapEnd) {
			secret.Until = overlapEnd
		}
		if secret.Until.After(now) {
			kept = append(kept, secret)
		}
	}
	if len(kept) > maxRetiring {
		return feature.Refuse(http.StatusConflict, "api_key_limit",
			"the key has %d earlier secrets that are still valid; wait, or end them with an overlap of 0", maxRetiring)
	}

	key.Retiring = kept
	return nil
}

// renew applies a rotation to a key, except for its new secret.
func renew(key *store.Key, request client.RotateAPIKeyRequest, now time.Time) error {
	if request.ExpiresInSeconds == 0 && key.ExpiresAt != nil && !key.ExpiresAt.After(now) {
		return feature.Refuse(http.StatusConflict, "api_key_expired", "the key has expired; give it a new expiry")
	}
	if request.ExpiresInSeconds == 0 {
		return retire(key, now, after(now, request.OverlapSeconds))
	}

	err := retire(key, now, after(now, min(request.OverlapSeconds, request.ExpiresInSeconds)))
	key.ExpiresAt = new(after(now, request.ExpiresInSeconds))
	return err
}
