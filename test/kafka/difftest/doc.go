// Package difftest compares waggle's responses with those of Apache Kafka. It has only tests:
//
//	make test-kafka-java ONLY=TestResponsesMatchApacheKafka ARGS=-seed=7
//
// Each scenario runs once against each broker and leaves a transcript, which has every field of every response. Values
// that a broker chooses freely, such as IDs, count only as present or absent, and error messages are left out.
//
// Every difference between the transcripts must match an entry in allowed_test.go. Every entry must occur, and must be
// a line of docs/reference/kafka.md.
package difftest
