// Package kafka is the Kafka driver.
//
// A source commits an offset only after Store has returned for all records before it. If the commit fails, or the group
// has given the partition to another member, the records are read again at the same positions and dropped as
// duplicates.
//
// The client library retries most failures without returning them. The driver therefore checks the topics' metadata and
// records failed connections, so that its errors name the cause.
package kafka

import "waggle/feature/connector"

// Driver consumes as a consumer group and produces with acks=all.
var Driver = connector.Driver{Consume: consume, Open: open}
