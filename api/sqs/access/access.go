package access

import (
	"cmp"
	"net/http"
	"net/url"
	"sync/atomic"
	"time"

	"github.com/google/uuid"
	"go.uber.org/zap"
	"golang.org/x/time/rate"

	"waggle/api/auth"
	"waggle/api/sqs/action"
	"waggle/api/sqs/protocol"
	"waggle/broker"
)

const (
	// tokenName is that of the session token's header and query parameter.
	tokenName = "X-Amz-Security-Token"
	// operatorClaim is the tenant claim of a token that may use every tenant over HTTP.
	operatorClaim = "*"
	// refusalLogInterval is the least time between two log entries about refused requests.
	refusalLogInterval = 10 * time.Second
)

// Config is what an Authenticator is made of.
type Config struct {
	// Verifier checks session tokens. If it is nil, authentication is off.
	Verifier *auth.Verifier
	// TenantClaim says that --jwt-tenant-claim is set. Without it, all JWTs use the default tenant. An access key
	// or API key always uses its own tenant.
	TenantClaim bool
	// KeysFile is the path of the access keys, or empty for none.
	KeysFile string
	// Logger reports reloads and refusals. If it is nil, nothing is logged.
	Logger *zap.Logger
}

// Authenticator identifies the senders of requests. It is safe for concurrent use.
type Authenticator struct {
	config     Config
	now        func() time.Time
	keys       atomic.Pointer[keySet]
	refusalLog rate.Sometimes

	// latest is the previous read of the keys file, and settled the last one that was applied or reported. Both belong
	// to Run.
	latest, settled fileState
}

// New reads the keys file. Call Run to follow its changes.
func New(config Config) (*Authenticator, error) {
	if config.Logger == nil {
		config.Logger = zap.NewNop()
	}
	a := &Authenticator{config: config, now: time.Now, refusalLog: rate.Sometimes{Interval: refusalLogInterval}}
	a.keys.Store(&keySet{})
	if config.KeysFile == "" {
		return a, nil
	}

	state := readState(config.KeysFile)
	keys, err := state.keys()
	if err != nil {
		return nil, err
	}

	a.latest, a.settled = state, state
	a.useKeys(keys)
	return a, nil
}

// Authenticate identifies the sender of a request, given its whole body. It leaves BaseURL empty.
func (a *Authenticator) Authenticate(r *http.Request, body []byte) (action.Caller, *protocol.Error) {
	if a.config.Verifier == nil {
		return action.Caller{Tenant: broker.DefaultTenant, Roles: auth.RoleAdmin}, nil
	}

	sender, refusal := a.identify(r)
	if refusal == nil && sender.signature != nil {
		refusal = sender.signature.verify(r, body, sender.secret, a.now())
	}
	if refusal != nil {
		a.logRefusal(r, refusal)
		return action.Caller{}, refusal
	}
	return sender.caller, nil
}

// CheckHeaders refuses a request that has neither a valid token nor the ID of a known key. It needs no body and
// verifies no signature, so a request that passes still needs Authenticate.
func (a *Authenticator) CheckHeaders(r *http.Request) *protocol.Error {
	if a.config.Verifier == nil {
		return nil
	}

	_, refusal := a.identify(r)
	if refusal != nil {
		a.logRefusal(r, refusal)
	}
	return refusal
}

func (a *Authenticator) logRefusal(r *http.Request, refusal *protocol.Error) {
	a.refusalLog.Do(func() {
		a.config.Logger.Warn("SQS authentication failed", zap.String("code", "WG0947"),
			zap.String("host", r.RemoteAddr), zap.String("reason", refusal.Code.Name),
			zap.String("detail", refusal.Message))
	})
}

// claim is the sender that a request's headers and query name.
type claim struct {
	caller action.Caller
	// signature has yet to be verified with secret. It is nil for a token, which has been verified.
	signature *signature
	secret    string
}

func (a *Authenticator) identify(r *http.Request) (claim, *protocol.Error) {
	query, err := url.ParseQuery(r.URL.RawQuery)
	if err != nil {
		return claim{}, mismatch("the query string is malformed; percent-encode its names and values")
	}

	if token := cmp.Or(r.Header.Get(tokenName), query.Get(tokenName)); token != "" {
		caller, refusal := a.tokenCaller(r, token)
		return claim{caller: caller}, refusal
	}
	return a.keyClaim(r, query)
}

// keyClaim returns the owner of the access key that the request's signature names.
func (a *Authenticator) keyClaim(r *http.Request, query url.Values) (claim, *protocol.Error) {
	claimed, refusal := parseSignature(r.Header, query)
	if refusal != nil {
		return claim{}, refusal
	}

	key, known := (*a.keys.Load())[claimed.keyID]
	if !known {
		// The ID is not quoted, because it is the secret if the client has the two swapped.
		return claim{}, protocol.InvalidClientTokenID.Errorf(
			"the access key ID is unknown; use a key of --sqs-keys-file, or an API key or JWT as the session token",
		)
	}

	caller := action.Caller{Tenant: key.tenant, Subject: key.subject, Roles: key.role, Grants: key.grants}
	return claim{caller: caller, signature: claimed, secret: key.secret}, nil
}

// tokenCaller checks a session token as the HTTP API checks a bearer token.
func (a *Authenticator) tokenCaller(r *http.Request, token string) (action.Caller, *protocol.Error) {
	identity, refusal := a.config.Verifier.Authorize(r.Context(), auth.Public, []string{token})
	if refusal != nil {
		return action.Caller{}, a.tokenRefusal(refusal)
	}

	caller := action.Caller{Tenant: broker.DefaultTenant, Subject: identity.Subject, Roles: identity.Roles}
	caller.Grants = identity.Grants
	caller.Validity = identity.Validity
	hasTenant := a.config.TenantClaim || identity.IsKey()
	if !hasTenant || identity.Tenant == operatorClaim {
		return caller, nil
	}

	tenant, valid := parseTenant(identity.Tenant)
	if !valid {
		return action.Caller{}, protocol.AccessDenied.Errorf(
			"the token's tenant claim is missing or invalid; it must be a tenant UUID, or * for an operator",
		)
	}
	caller.Tenant = tenant
	return caller, nil
}

func (a *Authenticator) tokenRefusal(refusal *auth.Refusal) *protocol.Error {
	switch {
	case refusal.Status == http.StatusServiceUnavailable:
		return protocol.ServiceUnavailable.Errorf("%s; retry the request", refusal.Text)
	case !a.config.Verifier.Ready():
		// SDKs retry a 503, but give up after a 403.
		return protocol.ServiceUnavailable.Errorf("the broker has not fetched the JWKS yet; retry the request")
	case refusal.Status == http.StatusInternalServerError:
		return protocol.InternalFailure.Errorf("%s; see the broker's startup log", refusal.Text)
	default:
		return protocol.InvalidClientTokenID.Errorf(
			"the session token was refused (%s); send a valid API key or JWT, or an access key without a session token",
			refusal.Text,
		)
	}
}

// parseTenant accepts only the hyphenated form of a UUID, as the HTTP API does.
func parseTenant(text string) (uuid.UUID, bool) {
	tenant, err := uuid.Parse(text)
	return tenant, err == nil && len(text) == 36
}
