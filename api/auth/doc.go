// Package auth authenticates and authorizes HTTP requests. It verifies the bearer token and checks its roles against the
// access level of the path. It does not depend on the router or on queues.
//
// Guarantees:
//
//   - Only the configured algorithms are accepted, never `none`. Each has one key type, so a public key is never used as
//     an HMAC secret.
//   - A malformed claim fails its own check. Malformed roles grant nothing.
//   - Access levels are sets of roles, not a hierarchy: write access does not imply read access.
//   - Up to 4,096 verified tokens are cached by their SHA-256, never past their expiry. Refreshing the JWKS clears the
//     cache, so tokens signed with a withdrawn key stop working.
//   - An API key is looked up in a keyset.Set for each request, and is never taken for a JWT.
//   - Only Run fetches the JWKS. Requests can trigger a fetch and wait for it, at most once every 5 s.
//
// Checks run in this order: skipped paths, public paths, token (401), roles (403). A broker without a usable key returns
// 500 for requests that reach the token check.
package auth
