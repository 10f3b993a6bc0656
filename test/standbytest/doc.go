// Package standbytest checks, in every protocol, that a response which says "already done" is as durable as a write.
//
// PostgreSQL makes a commit visible when its wait for a synchronous standby is cancelled. A client's retry then finds
// its work done, although a failover would lose it. A broker cannot tell such a commit from any other, so each test
// repeats a request while the standby is cut off, and requires that the response comes only after the standby is back.
//
// Add a case here for every new request that changes something. `make test-failover` also promotes the standby.
package standbytest
