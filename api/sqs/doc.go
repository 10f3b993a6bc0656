// Package sqs serves the Amazon SQS protocol over HTTP/1.1. Package protocol holds the two encodings, and package
// action carries out the actions.
//
// A request passes these steps, and a refusal at any of them is sent in the request's encoding:
//
//  1. Admission. A draining server returns 503, which SDKs retry.
//  2. The host and origin checks. A Query GET changes state, so a browser may send one only for an allowed origin.
//  3. Reading the body, within its size limit, its timeout and the memory budget. A large body is discarded if the
//     headers have no known access key or valid token.
//  4. Authentication, which needs the whole body. Nothing is decoded before it.
//  5. Decoding, the action, and encoding the whole response.
//  6. Writing, and then action.Result.Done.
//
// Done gets false only if the client cannot have the whole response: it had disconnected before the write, or the write
// failed. A client that disconnects after the write may be processing the messages, which must stay invisible.
//
// # Memory
//
// The first 64 KiB of a request and of its response are free, so small requests never wait for large ones. The rest
// comes from two budgets that all connections share, one for requests and one for responses. A body pays as it arrives,
// and if the budget is spent, it evicts slow uploads or waits briefly. A response does not wait, because its bytes are
// already allocated: the client gets 503, and Done gets false.
package sqs
