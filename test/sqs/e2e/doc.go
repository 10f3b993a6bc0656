// Package e2e tests the SQS listener of real broker processes from outside. It has no code but its tests.
package e2e
