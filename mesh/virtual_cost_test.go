package mesh_test

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/internal/testkit/longtest"
	"waggle/mesh"
)

// awaitAlive waits until every broker sees all of them alive and returns how long that took.
func (c *cluster) awaitAlive(atMost time.Duration) time.Duration {
	begun := time.Now()
	for {
		whole := true
		for _, b := range c.brokers {
			whole = whole && b.View().Count(mesh.StateAlive) == len(c.brokers)
		}
		if whole {
			return time.Since(begun)
		}
		require.Less(c.t, time.Since(begun), atMost, "not whole in time")
		time.Sleep(10 * time.Millisecond)
	}
}

func heapBytes() int {
	runtime.GC()
	runtime.GC()
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return int(stats.HeapAlloc)
}

// What docs/reference/benchmarks.md says that a mesh costs is printed here.
// It is not parallel: it measures the heap.
func TestWhatAMeshCosts(t *testing.T) {
	longtest.Require(t)
	if testing.Short() {
		t.Skip("a few seconds of computing")
	}
	for _, n := range []int{3, 10, costlyBrokers} {
		t.Run(fmt.Sprint(n), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(t)
				before := heapBytes()
				for i := range n {
					c.start(c.config(fmt.Sprintf("b%02d", i)))
				}
				whole := c.awaitAlive(15 * time.Second)
				time.Sleep(20 * time.Second)
				c.forget()
				heap := (heapBytes() - before) / n

				datagrams := func() (sent int) {
					for _, b := range c.brokers {
						sent += c.network.SentBy(b.address)
					}
					return sent
				}
				frames := func() (sent int) {
					for _, b := range c.brokers {
						sent += int(b.Counts().Sent)
					}
					return sent
				}
				const idle = 10
				packets := datagrams()
				time.Sleep(idle * time.Second)
				idlePackets := float64(datagrams()-packets) / idle / float64(n)

				// 50,000 pushes a second in all, over 1,000 partitions of 20 queues, in flushes of 5 ms.
				const flush, loaded = 5 * time.Millisecond, time.Second
				const warm = 500 * time.Millisecond // what a silent peer may be sent ahead is used up
				random := rand.New(rand.NewPCG(1, 2))
				each := 50_000 * int(flush) / int(time.Second) / n
				var sent int
				for begun := time.Now(); time.Since(begun) < warm+loaded; time.Sleep(flush) {
					if sent == 0 && time.Since(begun) >= warm {
						packets, sent = datagrams(), frames()
					}
					for _, b := range c.brokers {
						items := make([]mesh.Wake, each)
						for i := range items {
							queue, partition := random.IntN(20), random.IntN(50)
							items[i] = wake("orders-"+strconv.Itoa(queue), "p"+strconv.Itoa(partition))
						}
						b.SendWake(items...)
					}
				}
				perSecond := loaded.Seconds() * float64(n)
				loadedPackets := float64(datagrams()-packets) / perSecond
				loadedFrames := float64(frames()-sent) / perSecond
				t.Logf("%d brokers: whole after %v; a broker sends %.0f datagrams/s idle, %.0f at 50,000 pushes/s (%.0f frames/s); heap %d kB a broker",
					n, whole, idlePackets, loadedPackets, loadedFrames, heap>>10)
				for _, b := range c.brokers {
					require.Zero(t, b.dropped("backlog_full"))
					require.Zero(t, b.metric("waggle_mesh_gaps_total"))
				}
				require.Less(t, whole, 5*time.Second)
				require.Less(t, idlePackets, 100.0)
				require.Less(t, loadedFrames, 1000.0, "hundreds, whatever the number of brokers")
				require.Less(t, heap, 2<<20)
			})
		})
	}
}

// clockHandler takes wakes whose partition is the moment at which they were sent.
type clockHandler struct {
	mu    sync.Mutex // guards took
	took  []time.Duration
	pause time.Duration // how long each call takes
}

func (h *clockHandler) Wake(items []mesh.Wake) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, item := range items {
		sent, err := strconv.ParseInt(item.Partition, 10, 64)
		if err == nil {
			h.took = append(h.took, time.Duration(time.Now().UnixNano()-sent))
		}
	}
	time.Sleep(h.pause)
}
func (h *clockHandler) Invalidate([]mesh.Invalidation) {}
func (h *clockHandler) LeaderHint()                    {}
func (h *clockHandler) Repair(mesh.RepairReason)       {}

func TestAPeerThatIsStuckDoesNotMoveTheWakesOfTheOthers(t *testing.T) {
	longtest.SkipIfShort(t)
	t.Parallel()
	stuckPeer(t, 6)
}

func TestAPeerThatIsStuckDoesNotMoveTheWakesOfManyOthers(t *testing.T) {
	longtest.Require(t)
	t.Parallel()
	stuckPeer(t, manyBrokers)
}

// stuckPeer measures wakes among the brokers while the last one is stuck in one of several ways.
func stuckPeer(t *testing.T, brokers int) {
	for _, test := range []struct {
		name  string
		stick func(c *cluster, handler *clockHandler, victim *broker)
	}{
		{"nobody", func(*cluster, *clockHandler, *broker) {}},
		{"stopped", func(c *cluster, _ *clockHandler, victim *broker) { c.network.Freeze(victim.address) }},
		{"unreachable", func(c *cluster, _ *clockHandler, victim *broker) {
			for _, b := range c.brokers {
				c.network.Cut(b.address, victim.address)
			}
		}},
		{"slow", func(_ *cluster, handler *clockHandler, _ *broker) {
			handler.mu.Lock()
			defer handler.mu.Unlock()
			handler.pause = 300 * time.Millisecond
		}},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(t)
				var handlers []*clockHandler
				for i := range brokers {
					handler := &clockHandler{}
					cfg := c.config(fmt.Sprintf("b%02d", i))
					cfg.Handler = handler
					c.start(cfg)
					handlers = append(handlers, handler)
				}
				c.awaitAlive(15 * time.Second)
				last := brokers - 1
				c.network.SetJitter(2 * time.Millisecond)
				test.stick(c, handlers[last], c.brokers[last])
				random := rand.New(rand.NewPCG(1, 2))
				const wakes = 600
				for range wakes { // over 12 s: it is alive, then suspect, then dead
					from := c.brokers[random.IntN(last)]
					from.SendWake(wake("orders", strconv.FormatInt(time.Now().UnixNano(), 10)))
					time.Sleep(rand.N(40 * time.Millisecond))
				}
				time.Sleep(time.Second)
				var took []time.Duration
				for _, handler := range handlers[:last] {
					handler.mu.Lock()
					took = append(took, handler.took...)
					handler.mu.Unlock()
				}
				require.Equal(t, wakes*(last-1), len(took))
				slices.Sort(took)
				p99 := took[len(took)*99/100]
				t.Logf("p50 %v, p99 %v, max %v", took[len(took)/2], p99, took[len(took)-1])
				// A datagram takes up to 2 ms here; a wake waits 2 ms when its sender has just sent another one.
				require.Less(t, p99, 4*time.Millisecond)
			})
		})
	}
}
