package api

import (
	"cmp"

	"github.com/google/uuid"

	"waggle/api/internal/web"
	"waggle/feature/connector/inbound"
)

// handlers has each group of routes. A group holds only the services and settings that it uses.
type handlers struct {
	push          *pushHandlers
	consumer      *consumerHandlers
	fetch         *fetchHandlers
	stream        *streamHandlers
	queue         *queueHandlers
	group         *groupHandlers
	deadLetter    *deadLetterHandlers
	message       *messageHandlers
	trace         *traceHandlers
	statistics    *statisticsHandlers
	backlog       *backlogHandlers
	groupActivity *groupActivityHandlers
	freshness     *freshnessHandlers
	health        *healthHandlers
	identity      *identityHandlers
	cluster       *clusterHandlers
	mesh          *meshHandlers
	maintenance   *maintenanceHandlers
	sharedState   *sharedStateHandlers
	spool         *spoolHandlers
	apiKey        *apiKeyHandlers
	audit         *auditHandlers
	connector     *connectorHandlers
	copy          *copyHandlers
	declaration   *declarationHandlers
	discovery     *discoveryHandlers
	ephemeral     *ephemeralHandlers
	flow          *flowHandlers
	job           *jobHandlers
	key           *keyHandlers
	kv            *kvHandlers
	outcome       *outcomeHandlers
	schedule      *scheduleHandlers
	step          *stepHandlers
	task          *taskHandlers
	timer         *timerHandlers

	// turns limits the expensive reads of all groups together.
	turns web.Turns
	// openAPI is the document that describes the routes.
	openAPI []byte
}

func newHandlers(settings *Settings, parts *Parts, openAPI []byte) *handlers {
	turns := web.NewTurns(int(settings.Looks))
	return &handlers{
		fetch:         &fetchHandlers{plane: parts.DataPlane, strictQueen: settings.StrictQueen},
		stream:        &streamHandlers{plane: parts.DataPlane, broker: parts.Broker},
		queue:         &queueHandlers{broker: parts.Broker, reader: parts.Reader},
		deadLetter:    &deadLetterHandlers{broker: parts.Broker, reader: parts.Reader, turns: turns},
		message:       &messageHandlers{broker: parts.Broker, reader: parts.Reader, turns: turns},
		trace:         &traceHandlers{broker: parts.Broker, reader: parts.Reader},
		statistics:    &statisticsHandlers{reader: parts.Reader, turns: turns},
		backlog:       &backlogHandlers{reader: parts.Reader, tasks: parts.Tasks, turns: turns},
		groupActivity: &groupActivityHandlers{groupActivity: parts.GroupActivity, turns: turns},
		freshness:     &freshnessHandlers{freshness: parts.Freshness},
		mesh:          &meshHandlers{mesh: parts.Mesh, serverID: settings.ServerID},
		apiKey:        &apiKeyHandlers{auth: parts.Auth, apiKeys: parts.APIKeys, tenancy: settings.Tenancy},
		audit:         &auditHandlers{audit: parts.Audit, turns: turns},
		declaration:   &declarationHandlers{broker: parts.Broker, schedules: parts.Schedules, turns: turns},
		discovery:     &discoveryHandlers{discovery: parts.Discovery},
		flow:          &flowHandlers{flows: parts.Flows},
		job:           &jobHandlers{reader: parts.Reader, jobs: parts.Jobs, turns: turns},
		key:           &keyHandlers{compaction: parts.Compaction},
		outcome:       &outcomeHandlers{receipts: parts.Receipts},
		schedule:      &scheduleHandlers{schedules: parts.Schedules},
		step:          &stepHandlers{steps: parts.Steps},
		task:          &taskHandlers{tasks: parts.Tasks, turns: turns},
		timer:         &timerHandlers{timers: parts.Timers},
		kv: &kvHandlers{
			switches: parts.Switches, kv: parts.KV, timers: parts.Timers, receipts: parts.Receipts, turns: turns,
		},
		push: &pushHandlers{
			plane: parts.DataPlane, spool: parts.Spool, kv: parts.KV, timers: parts.Timers, receipts: parts.Receipts,
			instance: []string{cmp.Or(settings.Instance, uuid.NewString())},
		},
		consumer: &consumerHandlers{
			plane: parts.DataPlane, waits: parts.Waits, auth: parts.Auth, strictQueen: settings.StrictQueen,
			popTimeout: settings.PopTimeout,
		},
		group: &groupHandlers{
			broker: parts.Broker, reader: parts.Reader, workerFilters: parts.WorkerFilters,
		},
		health: &healthHandlers{
			health: parts.Health, process: parts.Process, spool: parts.Spool, waits: parts.Waits,
			gatherer: parts.Gatherer, version: settings.Version, healthTimeout: settings.HealthTimeout,
			discovery: parts.Discovery,
		},
		identity: &identityHandlers{
			auth: parts.Auth, clusterID: settings.ClusterID, serverID: settings.ServerID,
		},
		cluster: &clusterHandlers{
			cluster: parts.Cluster, spool: parts.Spool, auth: parts.Auth, tenantClaim: settings.TenantClaim,
		},
		maintenance: &maintenanceHandlers{
			broker: parts.Broker, maintenance: parts.Maintenance, spool: parts.Spool,
		},
		sharedState: &sharedStateHandlers{
			broker: parts.Broker, cluster: parts.Cluster, spool: parts.Spool, ephemeral: parts.Ephemeral,
			serverID: settings.ServerID,
		},
		spool: &spoolHandlers{
			cluster: parts.Cluster, spool: parts.Spool, spoolRegistry: parts.SpoolRegistry,
			serverID: settings.ServerID,
		},
		connector: &connectorHandlers{
			connectors: parts.Connectors, inbound: inbound.NewMemory(inboundMemory),
		},
		copy: &copyHandlers{
			kv: parts.KV, timers: parts.Timers, tasks: parts.Tasks, steps: parts.Steps, jobs: parts.Jobs,
		},
		ephemeral: &ephemeralHandlers{
			switches: parts.Switches, ephemeral: parts.Ephemeral, popTimeout: settings.PopTimeout,
			maxBodyBytes: settings.MaxBodyBytes,
		},
		turns:   turns,
		openAPI: openAPI,
	}
}
