package task

import (
	"bytes"
	"cmp"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"hash/maphash"
	"sync"

	"waggle/internal/domain/taskinfo"
)

// maxCountedValues bounds the memory of a partitioner.
const maxCountedValues = 10_000

// partitioner chooses the partitions of an app's pushed jobs without a key. Brokers skip the partitions of a task that
// is held, so its backlog does not delay other tasks. A value with many jobs gets a partition of its own, so its
// backlog does not delay other values.
type partitioner struct {
	seed maphash.Seed

	mu sync.Mutex // guards what follows
	// salt keeps a reader of the database from testing guesses at a value. It is random until a broker has named it.
	salt string
	sent map[countedValue]int
}

type countedValue struct {
	task string
	hash uint64
}

func newPartitioner() *partitioner {
	return &partitioner{seed: maphash.MakeSeed(), salt: rand.Text(), sent: map[countedValue]int{}}
}

func (p *partitioner) setSalt(salt string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.salt = salt
}

// choose counts a job and returns its partition. Retries must keep that, because deduplication is by partition.
func (p *partitioner) choose(task *definition, args []byte) string {
	texts := valueTexts(task.limitsWithDefaults(), args)
	if len(texts) == 0 {
		return taskinfo.Partition(task.name)
	}

	joined := bytes.Join(texts, []byte("\n"))
	salt, sent := p.count(countedValue{task: task.name, hash: maphash.Bytes(p.seed, joined)})
	sum := sha256.Sum256(append([]byte(salt), joined...))
	if sent > taskinfo.BulkJobs {
		return taskinfo.BulkPartition(task.name, binary.BigEndian.Uint64(sum[:]))
	}
	return taskinfo.ValuePartition(task.name, int(sum[0])%taskinfo.ValuePartitions)
}

// count returns the number of the value's jobs, including this one.
func (p *partitioner) count(value countedValue) (salt string, sent int) {
	p.mu.Lock()
	defer p.mu.Unlock()

	if p.sent[value] == 0 && len(p.sent) == maxCountedValues {
		clear(p.sent)
	}
	p.sent[value]++
	return p.salt, p.sent[value]
}

// valueTexts returns a text for each limit with an argument. args is a compact JSON object.
func valueTexts(limits taskinfo.Limits, args []byte) (texts [][]byte) {
	var members map[string]json.RawMessage
	for _, limit := range limits {
		if limit.By == "" {
			continue
		}
		if members == nil {
			_ = json.Unmarshal(args, &members) // this package has encoded them
		}

		value := members[limit.By]
		if value == nil {
			value = json.RawMessage(cmp.Or(limit.Default, "null"))
		}
		texts = append(texts, textOf(value))
	}
	return texts
}

// textOf returns the text of a string, and the JSON of any other value.
func textOf(value json.RawMessage) []byte {
	var text *string
	if json.Unmarshal(value, &text) != nil || text == nil {
		return value
	}
	return []byte(*text)
}
