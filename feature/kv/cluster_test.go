package kv_test

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

// kvInput is an operation on a register in which 0 means absent. Values do not repeat, so that "expected" stands for a version.
type kvInput struct {
	op, key         string
	value, expected int64
}

type kvOutput struct {
	value            int64
	applied, unknown bool
}

var kvModel = porcupine.Model{
	Init: func() any { return int64(0) },
	Step: func(state, input, output any) (bool, any) {
		before, in, out := state.(int64), input.(kvInput), output.(kvOutput)
		after, want := before, kvOutput{value: before}
		switch {
		case in.op == "put", in.op == "cas" && in.expected == before:
			after, want = in.value, kvOutput{value: in.value, applied: true}
		case in.op == "incr":
			after, want = before+in.value, kvOutput{value: before + in.value, applied: true}
		case in.op == "delete":
			after, want.applied = 0, before != 0
		}
		return out.unknown || out == want, after
	},
}

// kvHistory runs random operations, a quarter of them as riders. Keys change over time, which keeps the histories short enough to check.
func kvHistory(ctx context.Context, c *client.Client, id int, epoch time.Time) (history []porcupine.Operation) {
	random := rand.New(rand.NewPCG(uint64(id), 0))
	var seen, version int64
	for ctx.Err() == nil {
		called := time.Since(epoch)
		in := kvInput{[]string{"get", "put", "cas", "incr", "delete"}[random.IntN(5)], fmt.Sprint(called.Milliseconds() / 250), 1 + random.Int64N(1<<48), seen}
		put := client.KVPut("n", in.key, fmt.Append(nil, in.value))
		op := map[string]client.KVOp{
			"get": client.KVGet("n", in.key), "put": put, "cas": put.IfVersion(version), "incr": client.KVIncr("n", in.key, in.value), "delete": client.KVDelete("n", in.key),
		}[in.op]
		var got client.TransactionResult
		var err error
		if random.IntN(4) == 0 {
			got, err = c.Transact(context.Background(), client.Transaction{KV: []client.KVOp{op.OrContinue()}})
		} else {
			got.KV, err = c.KV(context.Background(), op)
		}
		entry := porcupine.Operation{ClientId: id, Input: in, Call: int64(called), Output: kvOutput{unknown: true}, Return: math.MaxInt64}
		if err == nil {
			seen, _ = strconv.ParseInt(string(got.KV[0].Value), 10, 64)
			version, entry.Output, entry.Return = got.KV[0].Version, kvOutput{value: seen, applied: got.KV[0].Applied}, int64(time.Since(epoch))
		} else {
			testkit.Pace(100 * time.Millisecond)
			if !errors.Is(err, client.ErrOutcomeUnknown) {
				continue
			}
		}
		history = append(history, entry)
	}
	return history
}

func TestKeyValueHistoriesAreLinearizable(t *testing.T) {
	c := testkit.StartCluster(t, pgtest.New(t, pgtest.Finalized()).URL, 3)
	ctx, stop := context.WithCancel(t.Context())
	var running sync.WaitGroup
	histories, epoch := make([][]porcupine.Operation, 9), time.Now()
	for id := range histories {
		one := testkit.NewClientOf(t, client.Config{URLs: []string{c[id%3].URL}, Rounds: 1})
		running.Go(func() { histories[id] = kvHistory(ctx, one, id, epoch) })
	}
	for _, m := range c {
		testkit.Eventually(
			t,
			"writes are served",
			func() bool { return m.Metric(t, `waggle_kv_operations_total{op="put"}`) > 30 },
		)
		testkit.Pace(500 * time.Millisecond)
		m.Kill()
		m.Restart(t)
	}
	stop()
	running.Wait()
	byKey := map[string][]porcupine.Operation{}
	for _, entry := range slices.Concat(histories...) {
		byKey[entry.Input.(kvInput).key] = append(byKey[entry.Input.(kvInput).key], entry)
	}
	t.Logf("%d operations on %d keys", len(slices.Concat(histories...)), len(byKey))
	for key, history := range byKey {
		require.Equal(t, porcupine.Ok, porcupine.CheckOperationsTimeout(kvModel, history, time.Minute), "key %s", key)
	}
}

func TestKeyValueCommands(t *testing.T) {
	s := testkit.NewShell(t)
	s.Run(0, "", `kv put cfg a {"n":1} --ttl 7d`)
	require.Contains(t, s.Run(1, "", `kv put cfg a 2 --if-absent`), "already exists")
	require.Contains(t, s.Run(2, "", `kv put cfg a text`), "not valid JSON")
	require.Contains(t, s.Run(1, "", `kv get CFG a`), "the namespace must match")
	require.Equal(t, "{\"n\":1}\n", s.Run(0, "", `kv get cfg a`))
	require.Contains(t, s.Run(0, "", `kv get cfg a --json`), `"expiresAt"`)
	require.Equal(t, "-1.5\n", s.Run(0, "", `kv incr cfg b --by=-1.5`))
	require.Contains(t, s.Run(0, "", `kv list cfg --limit 1`), "--after a")
	s.Run(0, "", `kv delete cfg b`)
	require.Regexp(t, `cfg +1`, s.Run(0, "", `kv list`))

	s.Run(0, "", `kv put cfg a 1 --ttl 1s`)
	c := testkit.NewClient(t, s.URL)
	testkit.EventuallyEvery(t, 200*time.Millisecond, "the leader removes the expired key", func() bool {
		_ = c.Admin().RunJob(t.Context(), "kv_expiry") // fails until there is a leader
		return strings.Contains(
			testkit.Call(
				t,
				"POST",
				s.URL+"/api/v1/resources/kv/list",
				`{"namespace":"cfg","includeExpired":true}`,
			).Body,
			`"rows":[]`,
		)
	})
	s.Run(0, "", `kv switch off`)
	require.Contains(t, s.Run(1, "", `kv put cfg a 1`), "waggle kv switch on")
}
