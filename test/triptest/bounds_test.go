package triptest_test

// bound holds the most that a path may cost. Counts include the brokers' background work.
type bound struct {
	// trips and statements are per message under load.
	trips, statements float64
	// idleGrowth is how many more statements per second 500 idle queues may cost than 5.
	idleGrowth float64
}

// bounds leave room for a fast machine, on which fewer requests share a commit.
var bounds = map[string]bound{
	"partition":   {trips: 6, statements: 13, idleGrowth: 50},
	"key":         {trips: 6, statements: 30, idleGrowth: 50},
	"sqs":         {trips: 6, statements: 30, idleGrowth: 50},
	"sqs_fifo":    {trips: 10, statements: 45, idleGrowth: 50},
	"destination": {trips: 7.5, statements: 16, idleGrowth: 50},
	"timer":       {trips: 5.5, statements: 20, idleGrowth: 50},
	"outbox":      {trips: 2, statements: 5.5, idleGrowth: 50},
	// Each member of a group sends a heartbeat every 3 s, which takes three statements unless it shares them.
	"kafka": {trips: 4.5, statements: 10, idleGrowth: 600},
	// The consumer protocol must cost no more than the classic one.
	"kafka_consumer": {trips: 4.5, statements: 10, idleGrowth: 600},
}
