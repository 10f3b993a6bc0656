package kafka

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"waggle/internal/lib/tokencache"
)

func (c *client) mechanism() sasl.Mechanism {
	user, password := c.config.SASLUsername, string(c.config.SASLPassword)
	switch c.config.SASLMechanism {
	case "SCRAM-SHA-256":
		return scram.Auth{User: user, Pass: password}.AsSha256Mechanism()
	case "SCRAM-SHA-512":
		return scram.Auth{User: user, Pass: password}.AsSha512Mechanism()
	case "OAUTHBEARER":
		return oauth.Oauth(c.offerToken)
	default:
		return plain.Auth{User: user, Pass: password}.AsMechanism()
	}
}

// offerToken is called for each new connection, and again before a session expires (KIP-368).
func (c *client) offerToken(ctx context.Context) (oauth.Auth, error) {
	token, err := c.config.OAuth.Tokens.Get(ctx)
	if err != nil {
		return oauth.Auth{}, err
	}

	c.offered.Store(token)
	return oauth.Auth{Token: token.AccessToken, Extensions: c.config.OAuth.Extensions}, nil
}

// handleLoginFailure adds the keys to check to the error of a refused login, and has a refused token replaced.
func (c *client) handleLoginFailure(err error) error {
	if !c.usesSASL || !isRefusedLogin(err) {
		return err
	}
	if c.config.OAuth == nil {
		return fmt.Errorf("%w; check securityProtocol, saslMechanism, saslUsername and saslPassword", err)
	}

	c.config.OAuth.Tokens.Refuse(c.offered.Load())
	return fmt.Errorf("%w; check securityProtocol, saslMechanism, and scope, audience and extensions in oauth", err)
}

// isRefusedLogin includes a closed connection, which is how some servers respond to wrong credentials.
func isRefusedLogin(err error) bool {
	if _, noToken := errors.AsType[*tokencache.Error](err); noToken {
		return false
	}
	return errors.Is(err, kerr.SaslAuthenticationFailed) || errors.Is(err, kerr.UnsupportedSaslMechanism) ||
		errors.Is(err, kerr.IllegalSaslState) || errors.Is(err, io.EOF)
}
