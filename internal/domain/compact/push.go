package compact

const (
	// PushMediaType is the Content-Type of a compact push request.
	PushMediaType = "application/vnd.waggle.compact-push.v1"
	// PushHeader is in every response of a push handler that reads PushMediaType, with the value "1".
	PushHeader = "Waggle-Compact-Push"
	// PushMark is the first byte of the request. No JSON document begins with it, so an older broker stores nothing.
	PushMark = 1
)

// The flags of a push item say which members follow its queue, in this order.
const (
	HasPartition = 1 << iota
	HasTransactionID
	HasKey
	HasHeaders
	HasSchemaVersion
	HasWire
	HasDelay
	HasDeliverAt

	// KnownFlags has all flags of this version.
	KnownFlags = 1<<iota - 1
)
