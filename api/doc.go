// Package api is the broker's HTTP layer. It routes and decodes requests, enforces limits and tenancy, and writes
// responses. It contains no SQL or queue logic.
//
// Server applies the checks that all requests share. Each group of routes is a struct, such as pushHandlers, that holds
// only its services; handlers.go builds them, and routes.go lists their paths. Package web has the router, and what a
// handler does with its request and response.
//
// Services are concrete types. The interfaces stand for what a spool replaces (DataPlane, Connectors), what node
// implements (Cluster, Health and others), and two uses of the database, which this package does not import.
//
// Guarantees:
//
//   - Routes match the request target as sent, without normalization or redirects. Names may contain slashes, dots,
//     quotes, backslashes and any UTF-8, raw or percent-encoded.
//   - JSON payloads are returned byte for byte. They are validated once, on push, and never decoded. Any other payload
//     is shown through appendData.
//   - Requests and responses use pooled buffers. The total size of request bodies in memory is bounded.
//   - A panic in a handler returns 500 for that request and affects no other.
//   - Metrics are labelled by route pattern, so their cardinality does not grow with traffic.
//
// Checks run in this order: token and roles (401, 403), route (404, 405), tenant (400), parameters and body (400, 413).
package api
