package bench

// Names of sides. Rows name the side that is their value and the side that is their yardstick.
const (
	sideNoStore   = "no-store"
	sidePush1     = "push1"
	sidePush1Wide = "push1wide"
	sideBlobs     = "blobs"
	sidePush100   = "push100"
	sideDrain100  = "drain100"
	sideLive100   = "live100"
	sideLive1     = "live1"
	sideThrough1  = "through1"
	sideCluster   = "cluster"
	sideUpdate    = "update"
	sideWake      = "wake"
	sidePilot64   = "autopilot64"
	sideFixed64   = "fixed64"
	sidePilot1    = "autopilot1"
	sideFixed1    = "fixed1"
	sidePilot16   = "autopilot16"
	sideFixed16   = "fixed16"
	sideMove      = "move100"
	sideMoveApart = "move100apart"
	sideSparse    = "sparse"
	sideDense     = "sparse-alone"
	sideHeld      = "held"
	sideUnheld    = "unheld"
	sideStanding  = "standing"
	sideWake50    = "wake50"
	sidePipeline  = "pipeline"
	sidePipeApart = "pipeline-apart"
	sideFanOut    = "fan-out"
	sideOneGroup  = "one-group"
	sideMixed     = "mixed"
	sideMixedOne  = "mixed-one"

	sideAckPop      = "live1ackpop"
	sideClient      = "live1client"
	sideClientApart = "live1client-apart"

	sideFilterHeader  = "filterheader"
	sideFilterPayload = "filterpayload"
)

// sideOrder is the order within a round: a yardstick stands right before what it measures.
var sideOrder = []string{
	sideNoStore, sidePush1, sidePush1Wide, sideLive1, sideAckPop, sideClientApart, sideClient, sideThrough1,
	sideBlobs, sidePush100, sideDrain100, sideFilterHeader, sideFilterPayload,
	sideLive100, sideCluster, sideUpdate, sideWake, sideWake50,
	sideFixed64, sidePilot64, sideFixed1, sidePilot1, sideFixed16, sidePilot16, sideMoveApart, sideMove, sidePipeApart, sidePipeline,
	sideOneGroup, sideFanOut, sideMixedOne, sideMixed, sideSpool, sideReplay, sideUnheld, sideHeld,
	// These leave many partitions behind, which statistics and vacuum then look at.
	sideDense, sideSparse, sideStanding,
}

// onceSides take long, and some leave hundreds of thousands of partitions to be purged behind the rounds that follow: beside others
// they are measured in the last round only.
var onceSides = []string{sideHeld, sideUnheld, sideDense, sideSparse, sideStanding}

// rowSpec is one line of the budget.
type rowSpec struct {
	name      string
	work      string
	side      string
	yardstick string
	// against says in words what the yardstick is.
	against string
	// budget is the least ratio; rows that are compared with a limit have that elsewhere, and 0 is for information.
	budget float64
}

var budget = []rowSpec{
	{
		name: "push1", work: "batch 1, 256 connections, 16 partitions",
		side: sidePush1, yardstick: sideNoStore, against: "the same requests handled without storing them", budget: 0.55,
	},
	{
		name: "push1wide", work: "batch 1, 256 connections, 1,000 partitions",
		side: sidePush1Wide, yardstick: sideNoStore, against: "the same requests handled without storing them", budget: 0.40,
	},
	{
		name: "push100", work: "batch 100, 16 connections, 16 partitions",
		side: sidePush100, yardstick: sideBlobs, against: "16 connections inserting prebuilt blobs of 100 messages, one commit each", budget: 0.6,
	},
	{name: "spool100", work: "push100 into the spool", side: sideSpool, yardstick: sidePush100, against: "push100", budget: 0.7},
	{name: "replay100", work: "replay of what spool100 wrote", side: sideReplay, yardstick: sidePush100, against: "push100", budget: 0.7},
	{
		name: "drain100", work: "pop and ack of stored, uncached records, 16 consumers, batch 100",
		side: sideDrain100, yardstick: sidePush100, against: "push100", budget: 0.8,
	},
	{
		name: "live100", work: "push100 with 16 consumers, batch 100, keeping up",
		side: sideLive100, yardstick: sidePush100, against: "push100 alone", budget: 0.5,
	},
	{
		name: "live1", work: "pop and ack of one message at a time, just pushed, 64 partitions, 64 consumers",
		side: sideLive1, yardstick: sidePush1, against: "push1", budget: 0.3,
	},
	{
		name: "live1ackpop", work: "live1 with each ack and the next pop in one request",
		side: sideAckPop, yardstick: sideLive1, against: "live1", budget: 1.4,
	},
	{
		name: "live1client", work: "live1 with consumers that use the Go client's AckAndPop",
		side: sideClient, yardstick: sideClientApart, against: "the same with AckBatch and Pop", budget: 1.4,
	},
	{
		name: "through1", work: "push1 with 64 consumers, batch 1, 64 partitions, keeping up: a push, a pop and an ack for each message",
		side: sideThrough1, yardstick: sidePush1, against: "push1 alone",
	},
	{
		name: "cluster", work: "push100 with each request on a random broker",
		side: sideCluster, yardstick: sidePush100, against: "push100 on one broker", budget: 0.8,
	},
	{
		name: "autopilot64", work: "4 consumers that let the broker choose batch size and partition count, 64 sparse partitions",
		side: sidePilot64, yardstick: sideFixed64, against: "the same with the defaults (200, 1)", budget: 1.3,
	},
	{
		name: "autopilot1", work: "4 autopilot consumers, 1 dense partition",
		side: sidePilot1, yardstick: sideFixed1, against: "the same with the defaults (200, 1)", budget: 0.97,
	},
	{
		name: "autopilot16", work: "16 autopilot consumers, 16 dense partitions",
		side: sidePilot16, yardstick: sideFixed16, against: "the same with the defaults (200, 1)", budget: 0.97,
	},
	{
		name: "move100", work: "pop 100, then ack and forward them in one transaction; 16 consumers keeping up",
		side: sideMove, yardstick: sideMoveApart, against: "the same with a push and an ack instead of the transaction", budget: 0.8,
	},
	{
		name: "filterheader", work: "drain100 with a header filter that matches 1%; counts scanned messages",
		side: sideFilterHeader, yardstick: sideDrain100, against: "drain100", budget: 1,
	},
	{
		name: "filterpayload", work: "drain100 with a payload filter that matches 1%; counts scanned messages",
		side: sideFilterPayload, yardstick: sideDrain100, against: "drain100", budget: 0.25,
	},
	{
		name: "sparse", work: "batch 100 with 16 consumers keeping up, 1,000 active partitions among --idle-partitions others",
		side: sideSparse, yardstick: sideDense, against: "the same 1,000 alone", budget: 0.8,
	},
	{
		name: "pipeline", work: "three stages that each pop 100, then ack and forward in one transaction; counted after the last stage",
		side: sidePipeline, yardstick: sidePipeApart, against: "the same with a push and an ack instead of each transaction",
	},
	{
		name: "fan-out", work: "push100 with --groups groups that each consume every message; counts deliveries",
		side: sideFanOut, yardstick: sideOneGroup, against: "one group",
	},
	{
		name: "mixed", work: "push, drain, pipeline, fan-out and wake concurrently, one tenant each; counts all messages",
		side: sideMixed, yardstick: sideMixedOne, against: "the same with a single tenant",
	},
	{
		name: "held", work: "live100 at half its rate, open loop, 16 partitions, a snapshot held for --held",
		side: sideHeld, yardstick: sideUnheld, against: "the same without the snapshot; p99 of the last sixth <= 3x that of the first", budget: 0.9,
	},
	{
		name: "idle", work: "SQL statements per second on the busiest broker, with --standing partitions used once and 1,000 waiting long polls",
		side: sideStanding, against: "at most 12",
	},
	{
		name: "memory", work: "broker memory in kB per waiting long poll at --parked-pops, and per idle partition at --standing",
		side: sideStanding, against: "at most 30 and 1",
	},
	{
		name: "wake50", work: "wake while push100 runs at half its rate, open loop",
		side: sideWake50, yardstick: sideUpdate, against: "one-row UPDATE and COMMIT on an idle machine; informational",
	},
	{
		name: "wake", work: "latency from a push on one broker to the long-poll response on another, idle cluster",
		side: sideWake, yardstick: sideUpdate, against: "one-row UPDATE and COMMIT: p50 <= 2x + 1 ms, p99 <= 3x + 5 ms",
	},
}

// The limits of the rows that look at a cluster that stands still: statements a second, kB.
const (
	idleLimit      = 12.0 // 5 for the core, 2 for timers and schedules, 5 for the outbox
	popLimit       = 30.0
	partitionLimit = 1.0
)

// The limits of the wake row, in milliseconds.
func wakeLimits(updateP50, updateP99 float64) (p50, p99 float64) {
	return 2*updateP50 + 1, 3*updateP99 + 5
}

// Workloads are the rows that each `waggle bench NAME` measures.
var Workloads = map[string][]string{
	"push":  {"push1", "push1wide", "push100"},
	"drain": {"drain100"},
	"live":  {"live100", "live1", "live1ackpop", "live1client", "through1"},
	"wake":  {"wake", "wake50"},
	"budget": {
		"push1", "push1wide", "push100", "drain100", "live100", "live1", "wake", "cluster", "sparse", "held", "idle", "memory",
	},
	"held":     {"held"},
	"standing": {"idle", "memory"},
	// Not of the budget that brokers are compared by.
	"spool":       {"spool100", "replay100"},
	"pipeline":    {"pipeline"},
	"fan-out":     {"fan-out"},
	"mixed":       {"mixed"},
	"autopilot":   {"autopilot64", "autopilot1", "autopilot16"},
	"transaction": {"move100"},
	"filter":      {"filterheader", "filterpayload"},
	"sparse":      {"sparse"},
}

// RowNames are the rows of the budget, in its order.
func RowNames() []string {
	names := make([]string, len(budget))
	for i, row := range budget {
		names[i] = row.name
	}
	return names
}
