// Package connector defines the connectors file and the interfaces of its drivers. Package host runs them.
package connector

import (
	"cmp"
	"time"

	"github.com/google/uuid"

	"waggle/feature/connector/address"
	"waggle/internal/lib/secreturl"
	"waggle/internal/storage/usertable"
)

// File is the content of --connectors. In the tags, for lists the types that take a key, need those that require it, and enum its values.
type File struct {
	Outboxes     map[string]*Outbox      `yaml:"outboxes"`
	Sources      map[string]*Source      `yaml:"sources"`
	Destinations map[string]*Destination `yaml:"destinations"`

	// Fingerprint identifies the file's text before variables are expanded.
	Fingerprint string
	// Digests tell which connectors differ between two files, also by their variables and by the files that they name.
	// The keys have the form sources.NAME.
	Digests map[string]Digest
	// Warnings are a *FileError for each setting that has no effect, sorted by line.
	Warnings []error
	// Drivers serve the types rabbitmq, kafka and nats.
	Drivers map[string]Driver
	secrets []string
	mask    secreturl.Mask
}

// Table locates an application's table. The default database is the broker's.
type Table struct {
	DatabaseURL   Secret            `yaml:"databaseUrl" for:"outbox pull inbox"`
	Name          string            `yaml:"table" for:"outbox pull inbox"`
	ColumnMapping map[string]string `yaml:"columnMapping" for:"outbox pull inbox"`
	RetentionDays int               `yaml:"retentionDays" for:"outbox pull inbox"`
}

// As returns the table as an outbox or an inbox.
func (t Table) As(kind usertable.Kind) (*usertable.Table, error) {
	return usertable.New(kind, t.Name, t.ColumnMapping)
}

// Outbox relays an application's table.
type Outbox struct {
	Tenant uuid.UUID `yaml:"tenant"`
	Table
	After  string  `yaml:"after" enum:"mark delete"`
	Routes []Route `yaml:"routes"`
}

// Route sends the topics that match a pattern to queues.
type Route struct {
	TopicPattern string   `yaml:"topicPattern" need:"*"`
	Queues       []string `yaml:"queues" need:"*"`
	// Transform changes the payload that these queues get.
	Transform *Transform `yaml:"transform"`
}

// Connection holds the settings that sources and destinations of Kafka and NATS share.
type Connection struct {
	BootstrapServers string `yaml:"bootstrapServers" need:"kafka"`
	SecurityProtocol string `yaml:"securityProtocol" for:"kafka" enum:"PLAINTEXT SSL SASL_PLAINTEXT SASL_SSL"`
	SASLMechanism    string `yaml:"saslMechanism" for:"kafka" enum:"PLAIN SCRAM-SHA-256 SCRAM-SHA-512 OAUTHBEARER"`
	SASLUsername     string `yaml:"saslUsername" for:"kafka"`
	SASLPassword     Secret `yaml:"saslPassword" for:"kafka"`
	Servers          Secret `yaml:"servers" need:"nats"`
	Username         string `yaml:"username" for:"nats"`
	Password         Secret `yaml:"password" for:"nats"`
	Token            Secret `yaml:"token" for:"nats"`

	// OAuth is set for the SASL mechanism OAUTHBEARER.
	OAuth *KafkaOAuth `yaml:"oauth" for:"kafka"`
	// CredentialsFile holds a NATS user's JWT and seed.
	CredentialsFile Attachment `yaml:"credentialsFile" for:"nats"`
	// NKeySeed is the seed of a NATS user without a JWT.
	NKeySeed Secret `yaml:"nkeySeed" for:"nats"`
	// TLS is nil without a tls block. RabbitMQ connectors and HTTP and S3 destinations take it too.
	TLS *TLS `yaml:"tls" for:"http rabbitmq kafka nats s3"`
}

// Source receives messages for a queue or an inbox table.
type Source struct {
	Type        string    `yaml:"type" need:"*" enum:"http rabbitmq kafka nats"`
	Tenant      uuid.UUID `yaml:"tenant"`
	Consumption string    `yaml:"consumption" enum:"push pull"`
	Queue       string    `yaml:"queue" need:"push"`
	Table
	Connection
	DedupWindowDays      int         `yaml:"dedupWindowDays" for:"push"`
	IdempotencyKeyHeader string      `yaml:"idempotencyKeyHeader"`
	IdempotencyKeyPath   Path        `yaml:"idempotencyKeyPath"`
	AggregateIDPath      Path        `yaml:"aggregateIdPath"`
	EventTypeHeader      string      `yaml:"eventTypeHeader"`
	EventTypePath        Path        `yaml:"eventTypePath"`
	StoreHeaders         []string    `yaml:"storeHeaders"`
	Auth                 *SourceAuth `yaml:"auth" for:"http"`
	ConnectionURL        Secret      `yaml:"connectionUrl" need:"rabbitmq"`
	QueueName            string      `yaml:"queueName" need:"rabbitmq"`
	Topics               []string    `yaml:"topics" need:"kafka"`
	GroupID              string      `yaml:"groupId" need:"kafka"`
	Stream               string      `yaml:"stream" need:"nats"`
	Durable              string      `yaml:"durable" need:"nats"`
	FilterSubject        string      `yaml:"filterSubject" for:"nats"`

	// Payloads is json to refuse or dead-letter a message that is not JSON, or any to keep it. Empty means json.
	Payloads string `yaml:"payloads" enum:"json any"`
	// Transform changes the payload before it is stored.
	Transform *Transform `yaml:"transform"`

	// MaxBodyBytes limits a request's body, as sent and as decompressed. Zero means DefaultBodyBytes.
	MaxBodyBytes ByteSize `yaml:"maxBodyBytes" for:"http"`
	// RateLimit is nil for a source without a limit.
	RateLimit *RateLimit `yaml:"rateLimit" for:"http"`
	// Filter is nil for a source that stores all messages.
	Filter *HeaderFilter `yaml:"filter"`
	// SplitPath makes a message of each element of a batch. Nil keeps each body whole.
	SplitPath *SplitPath `yaml:"splitPath"`

	// OnProblem shows an error in the source's status in place of the last one. Nil clears it. The host sets it.
	OnProblem func(error)
}

// Report shows a problem that need not stop the driver, or clears it if problem is nil. Without OnProblem it returns
// the problem, for Consume to return.
func (s *Source) Report(problem error) error {
	if s.OnProblem == nil {
		return problem
	}

	s.OnProblem(problem)
	return nil
}

// Destination delivers a queue's messages.
type Destination struct {
	Type   string    `yaml:"type" need:"*" enum:"http rabbitmq kafka nats inbox s3"`
	Tenant uuid.UUID `yaml:"tenant"`
	Queue  string    `yaml:"queue" need:"*"`
	Table
	Connection
	Archive
	Headers       map[string]Secret `yaml:"headers" for:"http rabbitmq kafka nats"`
	TimeoutMs     int               `yaml:"timeoutMs"`
	Concurrency   int               `yaml:"concurrency"`
	RatePerSecond float64           `yaml:"ratePerSecond"`
	MaxAttempts   int               `yaml:"maxAttempts"`
	BaseURL       Secret            `yaml:"baseUrl" need:"http"`
	Path          string            `yaml:"path" for:"http"`
	SigningSecret Secrets           `yaml:"signingSecret" for:"http"`
	Auth          *DestinationAuth  `yaml:"auth" for:"http"`
	URL           Secret            `yaml:"url" need:"rabbitmq"`
	Exchange      string            `yaml:"exchange" for:"rabbitmq"`
	RoutingKey    string            `yaml:"routingKey" for:"rabbitmq"`
	Topic         string            `yaml:"topic" need:"kafka"`
	Subject       string            `yaml:"subject" need:"nats"`

	// Compression is the codec of a Kafka destination's batches. Empty means snappy.
	Compression string `yaml:"compression" for:"kafka" enum:"none gzip snappy lz4 zstd"`
	// Delivery is the mode of the destination's consumer group. Empty means partition.
	Delivery string `yaml:"delivery" enum:"partition key message"`
	// StartFrom is where a new destination begins: at the oldest message, or with the next one. Empty means all.
	StartFrom string `yaml:"startFrom" enum:"all new"`
	// Topics are patterns of which a message's waggle-topic header must match one. Empty means all messages.
	Topics []string `yaml:"topics"`
	// Filter is a JSONPath expression that a message must satisfy. Empty means all messages.
	Filter string `yaml:"filter"`
	// Transform changes the payload on each attempt.
	Transform *Transform `yaml:"transform" for:"http rabbitmq kafka nats inbox"`

	// Template is the compiled Topic, Subject or RoutingKey. It is nil if that has no placeholder.
	Template *address.Template
}

// Timeout bounds one attempt.
func (d *Destination) Timeout() time.Duration {
	return time.Duration(cmp.Or(d.TimeoutMs, 30_000)) * time.Millisecond
}

// DestinationAuth authenticates to an HTTP receiver.
type DestinationAuth struct {
	Type        string `yaml:"type" need:"*" enum:"header basic oauth2"`
	HeaderName  string `yaml:"headerName" for:"header"`
	HeaderValue Secret `yaml:"headerValue" need:"header"`
	Username    string `yaml:"username" need:"basic"`
	Password    Secret `yaml:"password" need:"basic"`
	OAuth
}
