package tenantledger

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"

	"waggle/client"
)

const (
	// growthCycle is the number of acknowledged pushes for which a tenant adds a queue, a partition and a group.
	growthCycle   = 12
	maxPartitions = 4
	// newestQueues get half of the requests, so that their offsets grow.
	newestQueues = 4
)

// groupModes are the groups that a queue can have. Each is named after its delivery mode.
var groupModes = []client.DeliveryMode{client.PerPartition, client.PerKey, client.PerMessage}

// queue is what a tenant uses of one queue. The first request that names a part creates it.
type queue struct {
	partitions int
	groups     []string
}

// tenant chooses the targets of one tenant's requests. Both tenants use the same names. It is safe for concurrent use.
type tenant struct {
	name, token string

	mu     sync.Mutex // guards what follows
	names  []string
	queues map[string]*queue
	pushes int
}

func newTenant(name, token string) *tenant {
	t := &tenant{name: name, token: token, queues: map[string]*queue{}}
	t.addQueue()
	return t
}

func (t *tenant) addQueue() {
	name := "q" + strconv.Itoa(len(t.names))
	t.names = append(t.names, name)
	t.queues[name] = &queue{partitions: 1, groups: []string{string(groupModes[len(t.names)%len(groupModes)])}}
}

// grow counts an acknowledged push. An outage therefore adds nothing, and a slow machine has no more to audit.
func (t *tenant) grow() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.pushes++
	if t.pushes%growthCycle != 0 {
		return
	}

	wider := t.queues[t.pickQueue()]
	wider.partitions = min(wider.partitions+1, maxPartitions)

	shared := t.queues[t.pickQueue()]
	mode := string(groupModes[rand.IntN(len(groupModes))])
	if !slices.Contains(shared.groups, mode) {
		shared.groups = append(shared.groups, mode)
	}

	t.addQueue()
}

func (t *tenant) pickQueue() string {
	names := t.names
	if rand.IntN(2) == 0 {
		names = names[max(0, len(names)-newestQueues):]
	}
	return names[rand.IntN(len(names))]
}

// pickPartition returns a random partition. Its name is a number, so that Kafka clients see it.
func (t *tenant) pickPartition() place {
	t.mu.Lock()
	defer t.mu.Unlock()
	name := t.pickQueue()
	return place{t.name, name, strconv.Itoa(rand.IntN(t.queues[name].partitions))}
}

func (t *tenant) groupsOf(queue string) []string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Clone(t.queues[queue].groups)
}

// partitions returns all partitions of all queues.
func (t *tenant) partitions() (all []place) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, name := range t.names {
		for number := range t.queues[name].partitions {
			all = append(all, place{t.name, name, strconv.Itoa(number)})
		}
	}
	return all
}
