package apikey

import (
	"context"
	"net/http"
	"time"

	"waggle/client"
	"waggle/feature"
	"waggle/feature/apikey/store"
	"waggle/internal/domain/audit"
	"waggle/internal/domain/keyset"
	"waggle/pg"
)

// Admin manages the keys of one scope. Its methods are those of client.Client, and it refuses with a *feature.Error.
type Admin struct {
	db    *pg.DB
	scope Scope
	// service is nil outside a broker.
	service *Service
}

// NewAdmin returns an Admin that needs no broker. Brokers learn of its changes from their polls.
func NewAdmin(db *pg.DB, scope Scope) *Admin { return &Admin{db: db, scope: scope} }

// CreateAPIKey returns the new key with its secret.
func (a *Admin) CreateAPIKey(ctx context.Context, request client.CreateAPIKeyRequest) (client.APIKey, error) {
	key, err := newKey(a.scope, request)
	if err != nil {
		return client.APIKey{}, err
	}

	var issued client.APIKey
	err = a.change(ctx, func(tx pg.Tx, now time.Time) (err error) {
		if err := checkRoom(ctx, tx, key); err != nil {
			return err
		}

		key.CreatedAt = now
		if request.ExpiresInSeconds > 0 {
			key.ExpiresAt = new(after(now, request.ExpiresInSeconds))
		}
		stage(tx, key, audit.Change{Action: "api-key.create", New: settings(key)})
		issued, err = issue(ctx, tx, key)
		return err
	})
	if err != nil {
		return client.APIKey{}, err
	}
	return issued, nil
}

// APIKeys lists the keys, without secrets.
func (a *Admin) APIKeys(ctx context.Context) ([]client.APIKey, error) {
	tenant := &a.scope.Tenant
	if a.scope.Cluster {
		tenant = nil
	}
	rows, err := store.List(ctx, a.db, tenant, a.scope.Cluster)
	if err != nil {
		return nil, err
	}

	keys := make([]client.APIKey, len(rows))
	for i, row := range rows {
		keys[i] = describe(row)
	}
	return keys, nil
}

// RotateAPIKey returns the key with a new secret.
func (a *Admin) RotateAPIKey(ctx context.Context, name string, request client.RotateAPIKeyRequest,
) (client.APIKey, error) {
	if err := checkSeconds("overlap", request.OverlapSeconds); err != nil {
		return client.APIKey{}, err
	}
	if err := checkSeconds("expiry", request.ExpiresInSeconds); err != nil {
		return client.APIKey{}, err
	}

	var issued client.APIKey
	err := a.changeKey(ctx, name, func(tx pg.Tx, key *store.Key, now time.Time) (err error) {
		change := audit.Change{
			Action: "api-key.rotate", Details: audit.Values{"overlapSeconds": request.OverlapSeconds},
		}
		before := settings(key)
		if err := renew(key, request, now); err != nil {
			return err
		}

		if request.ExpiresInSeconds > 0 {
			change.Old = before
			change.New = settings(key)
		}
		stage(tx, key, change)
		issued, err = issue(ctx, tx, key)
		return err
	})
	if err != nil {
		return client.APIKey{}, err
	}
	return issued, nil
}

// RevokeAPIKey deletes a key with all its secrets.
func (a *Admin) RevokeAPIKey(ctx context.Context, name string) error {
	return a.changeKey(ctx, name, func(tx pg.Tx, key *store.Key, _ time.Time) error {
		stage(tx, key, audit.Change{Action: "api-key.revoke", Old: settings(key)})
		return store.Delete(ctx, tx, key.ID)
	})
}

// change runs a transaction that raises the version, and then tells the brokers. Brokers end secrets by their own
// clocks, so now is not the database's time: if that were ahead, a replaced secret would stay valid for as much longer.
func (a *Admin) change(ctx context.Context, run func(tx pg.Tx, now time.Time) error) error {
	var committed int64
	err := a.db.Write(ctx, func(tx pg.Tx) error {
		version, err := store.Advance(ctx, tx)
		if err != nil {
			return err
		}
		committed = version
		return run(tx, time.Now().Truncate(time.Microsecond))
	})
	if err == nil && a.service != nil {
		a.service.announce(committed)
	}
	return err
}

// changeKey changes an existing key. It then waits for this broker's poll, so that the next request sees the change.
func (a *Admin) changeKey(ctx context.Context, name string, run func(pg.Tx, *store.Key, time.Time) error) error {
	if err := checkName(name); err != nil {
		return err
	}

	err := a.change(ctx, func(tx pg.Tx, now time.Time) error {
		key, err := store.Get(ctx, tx, a.scope.Tenant, name)
		if err != nil {
			return err
		}
		if key == nil || key.Operator && !a.scope.Cluster {
			return feature.Refuse(http.StatusNotFound, "api_key_not_found",
				"tenant %s has no API key %q; `waggle api-key list` shows each key's tenant", a.scope.Tenant, name)
		}
		return run(tx, key, now)
	})
	if err == nil && a.service != nil {
		a.service.awaitPoll(ctx)
	}
	return err
}

// checkRoom refuses a name that is taken, and a key beyond the limits. Operator keys have a reserve.
func checkRoom(ctx context.Context, tx pg.Tx, key *store.Key) error {
	existing, err := store.Get(ctx, tx, key.Tenant, key.Name)
	if err != nil {
		return err
	}
	if existing != nil {
		return feature.Refuse(http.StatusConflict, "api_key_exists",
			"the API key %q exists; rotate it for a new secret, or revoke it first", key.Name)
	}

	own, all, err := store.Count(ctx, tx, key.Tenant)
	if err != nil {
		return err
	}
	full := own >= maxKeysPerTenant || all >= maxKeys
	if key.Operator {
		full = all >= maxKeys+maxKeysPerTenant
	}
	if full {
		return feature.Refuse(http.StatusConflict, "api_key_limit",
			"a tenant can have %d API keys and a cluster %d; revoke unused and expired ones", maxKeysPerTenant, maxKeys)
	}
	return nil
}

// issue stores the key with a new secret.
func issue(ctx context.Context, tx pg.Tx, key *store.Key) (client.APIKey, error) {
	issued := describe(key)
	issued.Secret = keyset.NewSecret()

	hash := keyset.HashOf(issued.Secret)
	key.Hash = hash[:]
	return issued, store.Put(ctx, tx, key)
}

func describe(key *store.Key) client.APIKey {
	described := client.APIKey{
		Name: key.Name, Tenant: tenantOf(key), Role: key.Role, Grants: key.Grants, CreatedAt: key.CreatedAt.UTC(),
		ExpiresAt: orZero(key.ExpiresAt), LastUsedAt: orZero(key.UsedAt),
	}
	for _, secret := range key.Retiring {
		if secret.Until.After(time.Now()) && secret.Until.After(described.OverlapEndsAt) {
			described.OverlapEndsAt = secret.Until.UTC()
		}
	}
	return described
}

// tenantOf returns the tenant in the form of a JWT's claim.
func tenantOf(key *store.Key) string {
	if key.Operator {
		return "*"
	}
	return key.Tenant.String()
}

func orZero(t *time.Time) time.Time {
	if t == nil {
		return time.Time{}
	}
	return t.UTC()
}

// settings are what the audit trail records of a key.
func settings(key *store.Key) audit.Values {
	return audit.Values{"role": key.Role, "grants": key.Grants, "operator": key.Operator, "expiresAt": key.ExpiresAt}
}

func stage(tx pg.Tx, key *store.Key, change audit.Change) {
	change.Tenant = key.Tenant
	change.Cluster = key.Operator
	change.Target = key.Name
	audit.Stage(tx, change)
}
