// Package storagetest checks the queue option storage: when it is refused, how a queue leaves record format 5 again,
// and that sizes do not depend on where a body is. It has only tests.
package storagetest
