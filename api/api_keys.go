package api

import (
	"bytes"
	"encoding/json"
	"net/http"
	"slices"

	"waggle/api/auth"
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

type apiKeyHandler func(x *exchange, keys *apikey.Admin, body []byte) (response any, err error)

func (s *Server) apiKeyRoutes() []*route {
	return []*route{
		apiKeyFamily.route("/api/v1/api-keys", featureMethods{
			http.MethodGet: s.asKeyAdmin(listAPIKeys), http.MethodPost: s.asKeyAdmin(createAPIKey),
		}),
		apiKeyFamily.route("/api/v1/api-keys/:name/rotate", featureMethods{
			http.MethodPost: s.asKeyAdmin(rotateAPIKey),
		}),
		apiKeyFamily.route("/api/v1/api-keys/:name", featureMethods{http.MethodDelete: s.asKeyAdmin(revokeAPIKey)}),
	}
}

func (s *Server) asKeyAdmin(handle apiKeyHandler) featureHandler {
	return func(x *exchange, body []byte) error {
		if !s.parts.Auth.AcceptsKeys() {
			return errAPIKeysOff
		}
		scope, err := x.keyScope()
		if err != nil {
			return err
		}

		response, err := handle(x, s.parts.APIKeys.Admin(scope), body)
		if err != nil {
			return err
		}
		x.show(http.StatusOK, response, nil)
		return nil
	}
}

// keyScope returns whose keys the caller manages. It reads the tenant header even where other routes ignore it: a key
// that was meant for one tenant must not become an operator key.
func (x *exchange) keyScope() (apikey.Scope, error) {
	if x.identity == nil || !x.identity.Roles.May(auth.Admin) {
		return apikey.Scope{}, feature.Refuse(http.StatusForbidden, "no_permission",
			"managing API keys needs a credential with the admin role")
	}

	// Behind a proxy that sets the tenant, a JWT's admin role is that tenant's.
	_, reach := x.server.parts.Auth.TenantOf(x.identity)
	isOperator := reach == auth.AnyTenant || reach == auth.Unbound && !x.server.settings.Tenancy
	scope := apikey.Scope{Tenant: x.tenant, Cluster: isOperator}

	named := slices.Concat(x.r.Header[tenantHeader], parseQuery(x.r.URL.RawQuery)["tenant"])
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

func listAPIKeys(x *exchange, keys *apikey.Admin, _ []byte) (any, error) {
	list, err := keys.APIKeys(x.r.Context())
	return map[string][]client.APIKey{"keys": list}, err
}

func createAPIKey(x *exchange, keys *apikey.Admin, body []byte) (any, error) {
	var request client.CreateAPIKeyRequest
	if err := readAPIKeyBody(body, &request); err != nil {
		return nil, err
	}
	return keys.CreateAPIKey(x.r.Context(), request)
}

func rotateAPIKey(x *exchange, keys *apikey.Admin, body []byte) (any, error) {
	request := client.RotateAPIKeyRequest{OverlapSeconds: defaultOverlapSeconds}
	if err := readAPIKeyBody(body, &request); err != nil {
		return nil, err
	}
	return keys.RotateAPIKey(x.r.Context(), x.names[0], request)
}

func revokeAPIKey(x *exchange, keys *apikey.Admin, _ []byte) (any, error) {
	return map[string]bool{"revoked": true}, keys.RevokeAPIKey(x.r.Context(), x.names[0])
}
