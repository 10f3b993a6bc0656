package kafka

import "context"

// watchValidity closes the connection, and ends its long polls, when its API key is revoked or expires. It replaces
// the watch of the previous credential. validity is nil for a JWT.
func (c *conn) watchValidity(validity context.Context) {
	c.stopWatching()
	if validity == nil {
		return
	}

	c.session.unwatch = context.AfterFunc(validity, func() {
		c.stopReading(closeFor(closedAuthentication, "the API key was revoked or has expired; use a valid one"))
	})
}

// stopWatching is called by the reader, or after it has ended.
func (c *conn) stopWatching() {
	if c.session.unwatch != nil {
		c.session.unwatch()
	}
}
