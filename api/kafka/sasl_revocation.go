package kafka

import "context"

var keyEnded = &saslRefusal{reason: "invalid_api_key", text: "the API key was revoked or has expired; use a valid one"}

// verifyAgain checks the credential of an open connection. Looking up a revoked key would wait for the next poll.
func (c *conn) verifyAgain(ctx context.Context, token string, validity context.Context) *saslRefusal {
	if validity == nil {
		_, refusal := c.verify(ctx, token)
		return refusal
	}
	if validity.Err() != nil {
		return keyEnded
	}
	return nil
}

// watchValidity closes the connection, and ends its long polls, when its API key is revoked or expires. It replaces
// the watch of the previous credential. validity is nil for a JWT.
func (c *conn) watchValidity(validity context.Context) {
	c.stopWatching()
	c.session.validity = validity
	if validity == nil {
		return
	}

	c.session.unwatch = context.AfterFunc(validity, func() {
		c.stopReading(&closeError{reason: closedAuthentication})
		c.reportRefusal(keyEnded)
	})
}

// stopWatching is called by the reader, or after it has ended.
func (c *conn) stopWatching() {
	if c.session.unwatch != nil {
		c.session.unwatch()
	}
}
