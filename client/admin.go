package client

// Admin has the calls with which operators inspect and repair a cluster. The waggle command and the dashboard use
// them, and they may change with those. An Admin is safe for concurrent use.
type Admin struct {
	client *Client
}

// Admin returns the operator calls. They share the client's brokers, connections and token.
func (c *Client) Admin() *Admin {
	return &Admin{client: c}
}
