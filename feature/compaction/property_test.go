package compaction_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"waggle/broker"
	"waggle/feature/compaction"
	"waggle/feature/compaction/store"
	"waggle/internal/testkit"
	"waggle/pg"
)

// state maps each key that has a value to its payload.
type state map[string]string

func (s state) apply(key, payload string) {
	s[key] = payload
	if payload == "null" {
		delete(s, key)
	}
}

type update struct{ key, payload string }

// writer updates keys that no other writer has, so its own order decides their latest values.
type writer struct {
	id       int
	random   *rand.Rand
	sequence int
	state    state
}

// newWriters uses the seed in WAGGLE_TEST_SEED, or else 1.
func newWriters(t *testing.T, count int) []*writer {
	seed := uint64(1)
	if text := os.Getenv("WAGGLE_TEST_SEED"); text != "" {
		var err error
		seed, err = strconv.ParseUint(text, 10, 64)
		require.NoError(t, err)
	}

	writers := make([]*writer, count)
	for i := range writers {
		writers[i] = &writer{id: i, random: rand.New(rand.NewPCG(seed, uint64(i))), state: state{}}
	}
	return writers
}

// next returns a batch in which some keys are much more frequent than others, and applies it to the writer's state.
func (w *writer) next(keys int) []update {
	batch := make([]update, 1+w.random.IntN(20))
	for i := range batch {
		w.sequence++
		batch[i].key = fmt.Sprintf("%d-%d", w.id, w.random.IntN(1+w.random.IntN(keys)))
		batch[i].payload = strconv.Itoa(w.sequence)
		if w.random.IntN(6) == 0 {
			batch[i].payload = "null"
		}
		w.state.apply(batch[i].key, batch[i].payload)
	}
	return batch
}

func stateOf(writers []*writer) state {
	all := state{}
	for _, w := range writers {
		maps.Copy(all, w.state)
	}
	return all
}

// write pushes batches, and checks after each that a read sees it.
func (f *fixture) write(ctx context.Context, w *writer, batches int) error {
	for range batches {
		batch := w.next(40)
		items := make([]broker.PushItem, len(batch))
		for i, u := range batch {
			items[i] = item("", u.key+"="+u.payload)
			items[i].ByKey = true
		}
		for _, result := range f.plane.Env.Broker.Push(ctx, f.tenant, "", items) {
			if result.Status != "queued" {
				return fmt.Errorf("push: %v", result.Cause)
			}
		}

		// One key that was just written, and one that the index probably serves.
		for _, key := range []string{batch[0].key, fmt.Sprintf("%d-%d", w.id, w.random.IntN(40))} {
			if err := f.checkLatest(ctx, key, w.state[key]); err != nil {
				return err
			}
		}
	}
	return nil
}

// checkLatest compares a read with want, which is empty for no value.
func (f *fixture) checkLatest(ctx context.Context, key, want string) error {
	got := ""
	value, err := f.service.Latest(ctx, f.tenant, queueName, []byte(key), nil)
	switch {
	case err == nil:
		got = string(value.Payload)
	case errors.Is(err, compaction.ErrIndexing):
		return nil
	case !errors.Is(err, compaction.ErrNoKey):
		return err
	}

	if got != want {
		return fmt.Errorf("key %s reads %q, but its latest value is %q", key, got, want)
	}
	return nil
}

// consume applies one pop to a state, and returns the number of messages.
func (f *fixture) consume(ctx context.Context, group string, into state) (int, error) {
	answer, err := f.plane.Env.Broker.Pop(ctx, broker.PopRequest{
		Tenant: f.tenant, Queue: queueName, Group: group, SubscriptionMode: "all", Batch: 50, AutoAck: true,
	})
	if err != nil || answer == nil {
		return 0, err
	}
	defer answer.Release()

	count := 0
	for _, part := range answer.Parts {
		for _, message := range part.Messages {
			key, _ := message.Metadata.Key()
			into.apply(string(key), string(message.Payload))
			count++
		}
	}
	return count, nil
}

// drain consumes until the group's cursors are at the heads of all partitions, and returns the number of messages.
func (f *fixture) drain(group string, into state) int {
	total := 0
	testkit.Eventually(f.t, "the group has read everything", func() bool {
		for {
			count, err := f.consume(f.t.Context(), group, into)
			require.NoError(f.t, err)
			if count == 0 {
				return f.number(unreadPartitions(group)) == 0
			}
			total += count
		}
	})
	return total
}

// unreadPartitions counts the partitions in which a group has bodies left to read.
func unreadPartitions(group string) string {
	return `select count(distinct s.partition_id) from waggle.segment s
		where s.body is not null and not exists (
			select from waggle.cursor c join waggle.consumer_group g on g.id = c.group_id
			where g.name = '` + group + `' and c.partition_id = s.partition_id
				and c.committed >= s.base_offset + s.count - 1)`
}

// compactUntil runs rounds, and cuts half of them short at a random moment, until done is closed or the term ends.
func compactUntil(ctx context.Context, job *compaction.Job, random *rand.Rand, done <-chan struct{}) error {
	for {
		select {
		case <-done:
			return nil
		default:
		}

		limit := time.Minute
		if random.IntN(2) == 0 {
			limit = time.Duration(random.IntN(20_000)) * time.Microsecond
		}
		round, cancel := context.WithTimeout(ctx, limit)
		_, err := job.Round(round)
		interrupted := round.Err() != nil
		cancel()

		if errors.As(err, new(*pg.FencedError)) {
			return nil
		}
		if err != nil && !interrupted && !timedOut(err) {
			return err
		}
	}
}

func TestAReaderEndsWithTheLatestValues(t *testing.T) {
	f := newFixture(t, keyring(t, "k"), map[string]any{
		"keyPartitions": 3, "dedupWindowSeconds": 0, "encryptionEnabled": true,
	})
	writers, other := newWriters(t, 3), f.peer(f.plane.Env.Keys)
	other.service.SetTailLimits(store.TailLimits{FewPartitions: 1, Recent: 9999, Segments: 999, Bytes: 1 << 20})
	live, done := state{}, make(chan struct{})

	var background errgroup.Group
	background.Go(func() error {
		for {
			select {
			case <-done:
				return nil
			case <-time.After(5 * time.Millisecond):
			}
			if _, err := other.consume(t.Context(), "live", live); err != nil {
				return err
			}
		}
	})

	// Each term has two jobs at once, and those of the previous term run on until they meet the fence.
	var failure error
	for term := 0; term < 3 && failure == nil; term++ {
		for i := range 2 {
			job, random := f.service.UnpacedJob(f.fenced), rand.New(rand.NewPCG(uint64(term), uint64(i)))
			background.Go(func() error { return compactUntil(t.Context(), job, random, done) })
		}

		var pushing errgroup.Group
		for i, w := range writers {
			through := []*fixture{f, other}[i%2]
			pushing.Go(func() error { return through.write(t.Context(), w, 20) })
		}
		failure = pushing.Wait()

		f.resign()
		f.lead()
	}
	close(done)
	require.NoError(t, errors.Join(failure, background.Wait()))

	want := stateOf(writers)
	other.drain("live", live)
	require.Equal(t, want, live)

	// The job finds new segments by their time, so it must have seen the last ones before they are made older.
	f.settle()
	f.age(time.Hour)
	f.settle()
	f.elapse(48 * time.Hour)
	f.elapse(48 * time.Hour)
	fresh := state{}
	require.Equal(t, len(want), f.peer(f.plane.Env.Keys).drain("fresh", fresh), "one message for each key")
	require.Equal(t, want, fresh)
	require.EqualValues(t, len(want), f.number(`select count(*) from waggle.compaction_key`))
}
