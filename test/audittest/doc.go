// Package audittest checks the audit trail of a broker process. Its tests classify every mutating HTTP route, Kafka
// request and SQS action: each is either listed as not administrative, or has a case that sees its entry.
package audittest
