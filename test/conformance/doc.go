// Package conformance is a black-box test suite for the HTTP behavior that published clients rely on. Its checks share
// no code with the broker, so it can test any compatible server.
//
//	go test ./test/conformance                                     starts and tests three brokers from this repository
//	go test ./test/conformance -urls http://a:6632,http://b:6632   tests running servers, choosing one at random per request
//
// See docs/internals/conformance.md for coverage and setup.
package conformance
