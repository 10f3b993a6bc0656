// Package contract has the types and errors that several of the broker's components share. It has no state. A type that
// one component defines, such as commit.PushItem, stays with that component.
//
// Package broker exports many of these names as aliases, which makes their exported fields and methods part of the
// released API. That is why helpers such as [SizeOf] are functions instead of methods.
//
// # Errors
//
// There are three kinds:
//
//   - Refusals, such as [ErrLimit] and [InvalidOptionError], reach the client unchanged.
//   - Restart signals, such as [ErrRetry] and [ErrGone], end an attempt that has changed nothing. The request starts
//     again, and reports contention if it runs out of attempts.
//   - Database failures are wrapped with [Unavailable] only if a retry is safe. After [ErrResponseLost], it is not.
//
// [CauseOf] classifies all of them for clients.
package contract
