// Package granttest uses every HTTP route of a broker process with restricted credentials. It has only tests.
package granttest
