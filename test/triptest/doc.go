// Package triptest counts the round trips to PostgreSQL of every path that a message can take.
//
// Three broker processes with the mesh on serve real clients, behind a proxy that records their statements. One test
// sends 200 messages per second over 50 queues. Another compares 5 and 500 idle queues whose consumers wait. Both
// log each distinct trip, and fail if a count exceeds the table in bounds_test.go. Further tests count the trips from
// one send to its delivery, for first and warm jobs. None asserts a duration.
//
//	make test-trips            # all paths
//	make test-trips ONLY=kafka # one path
package triptest
