package api

import (
	"bytes"
	"encoding/json"
	"net/http"
	"slices"

	"waggle/api/auth"
	"waggle/api/internal/web"
	"waggle/client"
	"waggle/feature"
	"waggle/feature/apikey"
)

const (
	apiKeyFamily family = "api_keys"

	maxAPIKeyBody         = 64 << 10
	defaultOverlapSeconds = 3600
)

// A key that was made without authentication would be a back door once authentication is on.
var errAPIKeysOff = feature.Refuse(http.StatusConflict, "api_keys_disabled",
	"this broker runs without --api-keys; to create the first key, give the api-key command --database-url")

type apiKeyHandler func(x *web.Exchange, keys *apikey.Admin, body []byte) (response any, err error)

// apiKeyHandlers manages API keys.
type apiKeyHandlers struct {
	auth    *auth.Verifier
	apiKeys *apikey.Service
	tenancy bool
}

func (s *apiKeyHandlers) apiKeyRoutes() []*web.Route {
	return []*web.Route{
		apiKeyFamily.route("/api/v1/api-keys", featureMethods{
			http.MethodGet: s.asKeyAdmin(listAPIKeys), http.MethodPost: s.asKeyAdmin(createAPIKey),
		}),
		apiKeyFamily.route("/api/v1/api-keys/:name/rotate", featureMethods{
			http.MethodPost: s.asKeyAdmin(rotateAPIKey),
		}),
		apiKeyFamily.route("/api/v1/api-keys/:name", featureMethods{http.MethodDelete: s.asKeyAdmin(revokeAPIKey)}),
	}
}

func (s *apiKeyHandlers) asKeyAdmin(handle apiKeyHandler) featureHandler {
	return func(x *web.Exchange, body []byte) error {
		if !s.auth.AcceptsKeys() {
			return errAPIKeysOff
		}
		scope, err := s.keyScope(x)
		if err != nil {
			return err
		}

		response, err := handle(x, s.apiKeys.Admin(scope), body)
		if err != nil {
			return err
		}
		x.Show(http.StatusOK, response, nil)
		return nil
	}
}

// keyScope returns whose keys the caller manages. It reads the tenant header even where other routes ignore it: a key
// that was meant for one tenant must not become an operator key.
func (s *apiKeyHandlers) keyScope(x *web.Exchange) (apikey.Scope, error) {
	if x.Identity == nil || !x.Identity.Roles.May(auth.Admin) {
		return apikey.Scope{}, feature.Refuse(http.StatusForbidden, "no_permission",
			"managing API keys needs a credential with the admin role")
	}

	// Behind a proxy that sets the tenant, a JWT's admin role is that tenant's.
	_, reach := s.auth.TenantOf(x.Identity)
	isOperator := reach == auth.AnyTenant || reach == auth.Unbound && !s.tenancy
	scope := apikey.Scope{Tenant: x.Tenant, Cluster: isOperator}

	named := slices.Concat(x.R.Header[tenantHeader], parseQuery(x.R.URL.RawQuery)["tenant"])
	for _, text := range slices.DeleteFunc(named, blank) {
		tenant, valid := parseTenant(text)
		if !valid {
			return apikey.Scope{}, apiKeyFamily.invalidf("bad_tenant", "the tenant must be a UUID")
		}
		if !scope.Cluster && tenant != scope.Tenant {
			return apikey.Scope{}, feature.Refuse(http.StatusForbidden, reasonTenantMismatch,
				"this request can manage only the keys of tenant %s", scope.Tenant)
		}
		scope = apikey.Scope{Tenant: tenant}
	}
	return scope, nil
}

// readAPIKeyBody refuses unknown fields, because a misspelled expiry would leave the key valid for good.
func readAPIKeyBody(body []byte, request any) error {
	if len(body) > maxAPIKeyBody {
		return apiKeyFamily.invalidf("bad_body", "the body exceeds %d bytes", maxAPIKeyBody)
	}
	if len(body) == 0 {
		return nil
	}
	if _, err := apiKeyFamily.object(body); err != nil {
		return err
	}

	decoder := json.NewDecoder(bytes.NewReader(body))
	decoder.DisallowUnknownFields()
	return apiKeyFamily.invalid("bad_body", decoder.Decode(request))
}

func listAPIKeys(x *web.Exchange, keys *apikey.Admin, _ []byte) (any, error) {
	list, err := keys.APIKeys(x.Context())
	return map[string][]client.APIKey{"keys": list}, err
}

func createAPIKey(x *web.Exchange, keys *apikey.Admin, body []byte) (any, error) {
	var request client.CreateAPIKeyRequest
	if err := readAPIKeyBody(body, &request); err != nil {
		return nil, err
	}
	return keys.CreateAPIKey(x.Context(), request)
}

func rotateAPIKey(x *web.Exchange, keys *apikey.Admin, body []byte) (any, error) {
	request := client.RotateAPIKeyRequest{OverlapSeconds: defaultOverlapSeconds}
	if err := readAPIKeyBody(body, &request); err != nil {
		return nil, err
	}
	return keys.RotateAPIKey(x.Context(), x.Names[0], request)
}

func revokeAPIKey(x *web.Exchange, keys *apikey.Admin, _ []byte) (any, error) {
	return map[string]bool{"revoked": true}, keys.RevokeAPIKey(x.Context(), x.Names[0])
}
