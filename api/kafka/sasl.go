package kafka

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/google/uuid"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"waggle/api/auth"
	"waggle/broker"
	"waggle/internal/domain/grant"
)

// sessionState is where a connection stands in the SASL exchange.
type sessionState uint8

const (
	// sessionReady is outside an exchange: before the first, or after a successful one.
	sessionReady sessionState = iota
	// sessionAwaitsToken follows SaslHandshake v1. SaslAuthenticate must come next.
	sessionAwaitsToken
	// sessionAwaitsBareToken follows SaslHandshake v0. The next frame is a token without a header.
	sessionAwaitsBareToken
	// sessionFailed ends the connection.
	sessionFailed
)

// session is the identity of a connection. It belongs to the reader, so it changes in the order of the requests.
type session struct {
	state         sessionState
	authenticated bool
	mechanism     string
	// token is empty if authentication is off.
	token   string
	tenant  uuid.UUID
	subject string
	roles   auth.Roles
	grants  grant.Set
	// validity is nil unless the token is an API key.
	validity context.Context
	// unwatch, unless nil, undoes watchValidity.
	unwatch func() bool
}

// saslRefusal is a failed authentication.
type saslRefusal struct {
	// reason is a metric label: one of saslReasons or auth.Reasons.
	reason string
	// text is sent to the client. It never contains the token.
	text string
	// temporary says that the broker cannot check the credential yet.
	temporary bool
}

const (
	saslBadMechanism    = "unsupported_mechanism"
	saslBadMessage      = "bad_message"
	saslBadTenant       = "invalid_tenant"
	saslIdentityChanged = "identity_changed"
)

var saslReasons = []string{saslBadMechanism, saslBadMessage, saslBadTenant, saslIdentityChanged}

func (s *Server) newSession() session {
	if s.config.Verifier != nil {
		return session{}
	}
	return session{authenticated: true, tenant: broker.DefaultTenant, roles: auth.RoleAdmin}
}

// allows reports whether a request of that type may come next.
func (s *session) allows(key kmsg.Key) bool {
	if s.state == sessionAwaitsToken {
		return key == kmsg.SASLAuthenticate
	}
	return s.authenticated || key == kmsg.ApiVersions || isSASL(key)
}

func isSASL(key kmsg.Key) bool { return key == kmsg.SASLHandshake || key == kmsg.SASLAuthenticate }

func (c *conn) newCall(key kmsg.Key, clientID string) *call {
	return &call{
		tenant:   c.session.tenant,
		subject:  c.session.subject,
		roles:    c.session.roles,
		grants:   c.session.grantsFor(key),
		clientID: clientID,
		host:     c.host,
		arrived:  time.Now(),
		gone:     c.reading.Done(),
		conn:     c,
	}
}

// checkToken ends a connection whose token has expired or whose key has been withdrawn, unless the request is part of
// a reauthentication. The verifier caches its results.
func (c *conn) checkToken(ctx context.Context, key kmsg.Key) error {
	if c.session.token == "" || isSASL(key) {
		return nil
	}

	refusal := c.verifyAgain(ctx, c.session.token, c.session.validity)
	if refusal == nil {
		return nil
	}
	c.failSession(refusal)
	return &closeError{reason: closedAuthentication}
}

// tokenRecheck returns a second check for a request that must wait for its turn, or nil. Without it, a client could
// queue long polls that are served for minutes after its token has expired. Produce is served on arrival.
func (c *conn) tokenRecheck(ctx context.Context, key kmsg.Key) func() error {
	token, validity := c.session.token, c.session.validity
	if token == "" || c.unfinished.Load() == 0 || key == kmsg.Produce || isSASL(key) {
		return nil
	}

	return func() error {
		refusal := c.verifyAgain(ctx, token, validity)
		if refusal == nil {
			return nil
		}
		c.reportRefusal(refusal)
		return &closeError{reason: closedAuthentication}
	}
}

// saslAPIs declares the SASL requests. They run in the reader, because they decide how the next frame is read.
func saslAPIs() []api {
	handshake := func(_ context.Context, c *call, request kmsg.Request) pending {
		outcome := c.conn.saslHandshake(request.(*kmsg.SASLHandshakeRequest))
		return func() reply { return outcome }
	}
	authenticate := func(ctx context.Context, c *call, request kmsg.Request) pending {
		outcome := c.conn.saslAuthenticate(ctx, request.(*kmsg.SASLAuthenticateRequest))
		return func() reply { return outcome }
	}
	return []api{
		{key: kmsg.SASLHandshake, min: 0, max: 1, start: handshake},
		{key: kmsg.SASLAuthenticate, min: 0, max: 2, start: authenticate},
	}
}

func (c *conn) saslHandshake(request *kmsg.SASLHandshakeRequest) reply {
	response := request.ResponseKind().(*kmsg.SASLHandshakeResponse)
	refuse := func(code *kerr.Error, reason, text string) reply {
		c.failSession(&saslRefusal{reason: reason, text: text})
		response.ErrorCode = code.Code
		return reply{response: response, closes: true}
	}
	if c.server.config.Verifier == nil {
		text := "the client uses SASL, but --jwt-enabled is off, and so is --api-keys"
		return refuse(kerr.IllegalSaslState, saslBadMechanism, text)
	}

	response.SupportedMechanisms = saslMechanisms
	switch {
	case !slices.Contains(saslMechanisms, request.Mechanism):
		text := fmt.Sprintf("mechanism %.40q is not supported; use OAUTHBEARER or PLAIN", request.Mechanism)
		return refuse(kerr.UnsupportedSaslMechanism, saslBadMechanism, text)
	case c.session.authenticated && (request.Version == 0 || request.Mechanism != c.session.mechanism):
		text := "reauthentication needs SaslHandshake v1 and the same mechanism"
		return refuse(kerr.IllegalSaslState, saslBadMessage, text)
	}

	c.session.mechanism = request.Mechanism
	c.session.state = sessionAwaitsToken
	if request.Version == 0 {
		c.session.state = sessionAwaitsBareToken
	}
	return reply{response: response}
}

func (c *conn) saslAuthenticate(ctx context.Context, request *kmsg.SASLAuthenticateRequest) reply {
	response := request.ResponseKind().(*kmsg.SASLAuthenticateResponse)
	refuse := func(code *kerr.Error, refusal *saslRefusal) reply {
		c.failSession(refusal)
		response.ErrorCode = code.Code
		response.ErrorMessage = &refusal.text
		return reply{response: response, closes: true}
	}
	if c.session.state != sessionAwaitsToken {
		return refuse(kerr.IllegalSaslState, &saslRefusal{reason: saslBadMessage, text: "send SaslHandshake first"})
	}

	lifetime, refusal := c.authenticate(ctx, request.SASLAuthBytes)
	switch {
	case refusal == nil:
		response.SessionLifetimeMillis = lifetime.Milliseconds()
		return reply{response: response}
	case refusal.temporary || !c.server.config.Verifier.Ready():
		// Clients give up after a refusal, but retry after a closed connection.
		c.failSession(refusal)
		return reply{closes: true}
	}
	return refuse(kerr.SaslAuthenticationFailed, refusal)
}

// startBareToken reads the token that follows SaslHandshake v0. That exchange can report a failure only by closing.
func (c *conn) startBareToken(ctx context.Context, request *started, size int) error {
	message := make([]byte, size)
	if err := c.readFull(message); err != nil {
		return err
	}
	request.metrics = c.server.metrics.apis[kmsg.SASLAuthenticate]
	request.received = time.Now()

	if _, refusal := c.authenticate(ctx, message); refusal != nil {
		c.failSession(refusal)
		return &closeError{reason: closedAuthentication}
	}
	request.bare = true
	request.finish = func() reply { return reply{response: kmsg.NewPtrSASLAuthenticateResponse()} }
	return nil
}

// authenticate gives the connection the identity in a SASL message. It returns the time within which the client must
// reauthenticate, or zero if the token does not expire.
func (c *conn) authenticate(ctx context.Context, message []byte) (time.Duration, *saslRefusal) {
	given, refusal := parseCredentials(c.session.mechanism, string(message))
	if refusal != nil {
		return 0, refusal
	}
	identity, refusal := c.verify(ctx, given.token)
	if refusal != nil {
		return 0, refusal
	}
	tenant, refusal := given.tenant(identity, c.server.config.TenantClaim)
	if refusal != nil {
		return 0, refusal
	}

	session := &c.session
	if session.authenticated && (identity.Subject != session.subject || tenant != session.tenant) {
		text := "the subject and tenant of a connection cannot change; open a new connection"
		return 0, &saslRefusal{reason: saslIdentityChanged, text: text}
	}

	session.state = sessionReady
	session.authenticated = true
	session.token = given.token
	session.tenant = tenant
	session.subject = identity.Subject
	session.roles = identity.Roles
	session.grants = identity.Grants
	c.watchValidity(identity.Validity)
	return c.server.config.Verifier.RenewWithin(identity), nil
}

// verify checks a token. Each handler checks the roles or grants that it needs.
func (c *conn) verify(ctx context.Context, token string) (*auth.Identity, *saslRefusal) {
	identity, refusal := c.server.config.Verifier.Authorize(ctx, auth.Public, []string{token})
	if refusal != nil {
		temporary := refusal.Status == http.StatusServiceUnavailable
		return nil, &saslRefusal{reason: refusal.Reason, text: refusal.Text, temporary: temporary}
	}
	return identity, nil
}

func (c *conn) failSession(refusal *saslRefusal) {
	c.session.state = sessionFailed
	c.reportRefusal(refusal)
}

func (c *conn) reportRefusal(refusal *saslRefusal) {
	server := c.server
	server.metrics.authFailures.WithLabelValues(refusal.reason).Inc()
	server.logs.authentication.Do(func() {
		server.log.Warn("kafka authentication failed", zap.String("code", "WG0903"), zap.String("host", c.host),
			zap.String("reason", refusal.reason), zap.String("detail", logText(refusal.text)))
	})
}
