// Package access identifies the senders of SQS requests. Package action checks their roles and grants.
//
// Without a verifier, every request has all roles in the default tenant. With one, a request needs either of these:
//
//   - An API key or JWT as its session token. The token alone decides: the signature is ignored, and a refused token
//     does not fall back to an access key.
//   - An AWS Signature Version 4, in the Authorization header or a presigned URL, made with a key of the keys file.
//
// A signature covers the method, path, query, body, Host and X-Amz-Target, which are all that select the action and its
// input. As at AWS, a captured request can be replayed until its signature expires.
//
// # Verification
//
// The AWS SDK's signer signs a copy of the request that has only the headers listed in SignedHeaders. The signer was
// written for clients, so sign works around three of its properties:
//
//   - It caches derived keys by key ID, not by secret, and never evicts a region. Each request gets a new signer.
//   - It skips User-Agent and some other headers, which other SDKs sign. It recognizes them only in Go's canonical
//     spelling, so the copy has lower-case names.
//   - It drops query parameters that it cannot parse, and replaces repeated signing parameters. Such requests are
//     refused first.
//
// It cannot sign "Content-Length: 0", or Date in place of X-Amz-Date. Requests signed that way are refused.
//
// # Reloading
//
// Run reads the keys file by its path every second, so renames and symlink swaps work. New content takes effect when
// two consecutive reads agree, because half of a file can be valid and lack a key's tenant.
package access
