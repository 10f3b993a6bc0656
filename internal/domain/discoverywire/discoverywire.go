// Package discoverywire has the paths, headers and bodies with which clients find brokers, probe them, and ask for the
// outcome of a request. docs/reference/failover.md describes the protocol.
package discoverywire

// Paths of the protocol.
const (
	// BrokersPath responds to a GET with a [List].
	BrokersPath = "/api/v1/brokers"
	// ProbePath responds to a GET without using the database.
	ProbePath = "/health/live"
	// OutcomePath responds to a POST with what has become of the request that [RequestIDHeader] names.
	OutcomePath = "/api/v1/outcome"
)

// Request headers.
const (
	// ChallengeHeader has the challenge of a [List], in a probe.
	ChallengeHeader = "Waggle-Challenge"
	// ReceiverHeader has the ID of the broker that a request is for. That broker repeats it in the response, and any
	// other refuses the request with 421.
	ReceiverHeader = "Waggle-Peer-Receiver"
	// RequestIDHeader names one attempt of a key-value request or a transaction.
	RequestIDHeader = "Waggle-Request-Id"
)

// Response headers.
const (
	// BrokersHeader is in every response of a broker with discovery. Its value changes with the list.
	BrokersHeader = "Waggle-Brokers"
	// BrokerHeader has the ID of the broker that has computed [ProofHeader].
	BrokerHeader = "Waggle-Broker"
	// ProofHeader is a broker's response to [ChallengeHeader].
	ProofHeader = "Waggle-Proof"
	// UnreadyHeader says in the response to a probe that the broker should get no requests. Its value is a reason.
	UnreadyHeader = "Waggle-Unready"
	// OutcomeHeader is [Applied] or [NotApplied].
	OutcomeHeader = "Waggle-Outcome"
)

// Values of [UnreadyHeader]. Clients treat all alike, also those that they do not know.
const (
	// UnreadyStarting is for a broker that does not serve all routes yet.
	UnreadyStarting = "starting"
	// UnreadyDraining is for a broker that is stopping.
	UnreadyDraining = "draining"
	// UnreadyDatabase is for a broker that cannot use its database.
	UnreadyDatabase = "database"
	// UnreadyOther is for any other cause, which GET /health/ready explains.
	UnreadyOther = "not-ready"
)

// Values of [OutcomeHeader].
const (
	// Applied comes with status 200, and the lost response as the body.
	Applied = "applied"
	// NotApplied comes with status 204.
	NotApplied = "not-applied"
)

// Limits of header values, in bytes.
const (
	// MaxChallenge is the length of the longest challenge that a broker answers.
	MaxChallenge = 128
	// MinRequestID is the length of the shortest request ID.
	MinRequestID = 16
	// MaxRequestID is the length of the longest one.
	MaxRequestID = 64
)

// List is the response of [BrokersPath].
type List struct {
	// Self is the ID of the responding broker.
	Self string `json:"self"`
	// Port and ClientPort are the two ports of the connection, as the broker sees them.
	Port       int `json:"port"`
	ClientPort int `json:"clientPort"`
	// Challenge is a random text, for which each broker has a proof.
	Challenge string `json:"challenge"`
	// Brokers is empty if the request has passed a proxy. No two have the same URL.
	Brokers []Broker `json:"brokers"`
}

// Broker is an entry of a [List].
type Broker struct {
	// ID is new for each start of a broker.
	ID string `json:"id"`
	// URL is the advertised address of its HTTP listener.
	URL string `json:"url"`
	// Ready is false if it drains, or the responding broker has not heard it lately.
	Ready bool `json:"ready"`
	// Proof is what it responds to the list's challenge.
	Proof string `json:"proof"`
}
