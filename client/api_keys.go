package client

import (
	"context"
	"net/http"
	"net/url"
	"time"
)

const apiKeysPath = "/api/v1/api-keys"

// APIKey is a credential for brokers that run with --api-keys.
type APIKey struct {
	// Name is the subject of the key's requests. It is unique within the tenant.
	Name string `json:"name"`
	// Tenant is a UUID, or * for an operator key.
	Tenant string `json:"tenant"`
	// Role is empty for a key that has only Grants.
	Role   string   `json:"role,omitempty"`
	Grants []string `json:"grants"`

	CreatedAt time.Time `json:"createdAt"`
	// ExpiresAt is zero for a key that does not expire.
	ExpiresAt time.Time `json:"expiresAt,omitzero"`
	// LastUsedAt is zero for an unused key. It can lag by 15 s.
	LastUsedAt time.Time `json:"lastUsedAt,omitzero"`
	// OverlapEndsAt is set while an earlier secret is still valid.
	OverlapEndsAt time.Time `json:"overlapEndsAt,omitzero"`

	// Secret is the value for Config.Token. Only CreateAPIKey and RotateAPIKey return it.
	Secret string `json:"secret,omitempty"`
}

// CreateAPIKeyRequest describes a new key. It needs a role or a grant.
type CreateAPIKeyRequest struct {
	// Name has up to 128 letters, digits and the characters . _ @ : -.
	Name string `json:"name"`
	// Role is read-only, write-only, read-write or admin. It applies to all queues of the tenant.
	Role string `json:"role,omitempty"`
	// Grants add to the role, for example "consume:emails@mailers".
	Grants []string `json:"grants,omitempty"`
	// Operator lets the key use every tenant. It is implied if an operator creates an admin key without Config.Tenant.
	Operator bool `json:"operator,omitempty"`
	// ExpiresInSeconds is zero for a key that does not expire.
	ExpiresInSeconds int64 `json:"expiresInSeconds,omitempty"`
}

// RotateAPIKeyRequest describes a rotation.
type RotateAPIKeyRequest struct {
	// OverlapSeconds is how long the earlier secrets stay valid. Zero ends them at once.
	OverlapSeconds int64 `json:"overlapSeconds"`
	// ExpiresInSeconds gives the key a new expiry. Zero keeps the current one.
	ExpiresInSeconds int64 `json:"expiresInSeconds,omitempty"`
}

// CreateAPIKey creates a key in the client's tenant and returns it with its secret. Like the other methods for keys, it
// needs the admin role. If the response is lost, rotate the key to get a secret.
func (c *Client) CreateAPIKey(ctx context.Context, request CreateAPIKeyRequest) (key APIKey, err error) {
	err = c.sendJSON(ctx, call{method: http.MethodPost, path: apiKeysPath, once: true}, request, &key)
	return key, err
}

// APIKeys lists the keys of the client's tenant. An operator without Config.Tenant gets all keys.
func (c *Client) APIKeys(ctx context.Context) ([]APIKey, error) {
	var response struct{ Keys []APIKey }
	_, err := c.doJSON(ctx, call{method: http.MethodGet, path: apiKeysPath}, &response)
	return response.Keys, err
}

// RotateAPIKey returns the key with a new secret, or ErrNotFound.
func (c *Client) RotateAPIKey(ctx context.Context, name string, request RotateAPIKeyRequest) (key APIKey, err error) {
	path := apiKeysPath + "/" + url.PathEscape(name) + "/rotate"
	err = c.sendJSON(ctx, call{method: http.MethodPost, path: path, once: true}, request, &key)
	return key, err
}

// RevokeAPIKey deletes a key with all its secrets, or returns ErrNotFound.
func (c *Client) RevokeAPIKey(ctx context.Context, name string) error {
	path := apiKeysPath + "/" + url.PathEscape(name)
	_, err := c.doJSON(ctx, call{method: http.MethodDelete, path: path}, &struct{}{})
	return err
}
