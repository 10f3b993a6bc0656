package bench

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/google/uuid"

	"waggle/client"
)

// standing is what a cluster costs while nothing happens; negative where it could not be measured.
type standing struct {
	// statements a second of a broker, in the mean, and of the busiest, which leads.
	statements, busiest float64
	// pop and partition are bytes of the first broker: for a parked pop, for a partition that was used once.
	pop, partition float64
	// costs are those two and whatever else was made to stand still.
	costs []StandingCost
}

// StandingCost is what things cost while nothing happens to them.
type StandingCost struct {
	Thing string `json:"thing"`
	Count int    `json:"count"`
	// Bytes is what the first broker holds for each, Statements what all of them add to those that a broker sends a second.
	Bytes      float64 `json:"bytes"`
	Statements float64 `json:"statementsPerSecond"`
}

const (
	standingGroup = "standing"
	// idlePops are parked while statements are counted.
	idlePops = 1000
	// standingPause lets what was begun come to an end, and a broker give back what it needs no more, before its memory is read.
	standingPause = 12 * time.Second
)

// standingSide makes partitions, uses each once, parks pops, and looks on. The first broker does all the work, and is the one
// whose memory is read; the pops are shared out while statements are counted.
func (r *runner) standingSide(ctx context.Context) (*sample, error) {
	out := &standing{}
	empty, err := r.memory(ctx)
	if err != nil {
		return nil, err
	}
	quiet, _, err := r.statementRate(ctx, r.config.IdleFor/3)
	if err != nil {
		return nil, err
	}
	queue, _, err := r.newDrainedQueue(ctx, sideStanding, standingGroup, r.config.Standing)
	if err != nil {
		return nil, err
	}
	r.rest(ctx)
	used, err := r.memory(ctx)
	if err != nil {
		return nil, err
	}
	out.partition = perOne(used-empty, r.config.Standing)
	still, _, err := r.statementRate(ctx, r.config.IdleFor/3)
	if err != nil {
		return nil, err
	}
	out.costs = append(out.costs, StandingCost{"idle partition", r.config.Standing, out.partition, still - quiet})

	few, err := parkAll(ctx, r.targets, queue, min(idlePops, r.config.Pops))
	defer few.close()
	if err != nil {
		return nil, err
	}
	r.rest(ctx)
	if out.statements, out.busiest, err = r.statementRate(ctx, r.config.IdleFor); err != nil {
		return nil, err
	}
	few.close()
	r.rest(ctx)

	before, err := r.memory(ctx)
	if err != nil {
		return nil, err
	}
	many, err := parkAll(ctx, r.targets[:1], queue, r.config.Pops)
	defer many.close()
	if err != nil {
		return nil, err
	}
	r.rest(ctx)
	after, err := r.memory(ctx)
	if err != nil {
		return nil, err
	}
	out.pop = perOne(after-before, r.config.Pops)
	crowded, _, err := r.statementRate(ctx, r.config.IdleFor/3)
	if err != nil {
		return nil, err
	}
	out.costs = append(out.costs, StandingCost{"parked pop", r.config.Pops, out.pop, crowded - still})
	many.close()
	others, err := r.standingQueues(ctx)
	if err != nil {
		return nil, err
	}
	out.costs = append(out.costs, others...)
	if err := context.Cause(ctx); err != nil {
		return nil, err
	}
	return &sample{latencies: newHistogram(), messages: int64(r.config.Standing), standing: out}, nil
}

// queuesPerPartition is how many partitions stand still for each queue and each tenant that does.
const queuesPerPartition = 20

// standingQueues makes queues, and then tenants with a queue each, uses each once, and looks on.
func (r *runner) standingQueues(ctx context.Context) ([]StandingCost, error) {
	count := max(r.config.Standing/queuesPerPartition, 1)
	own, tenants := make([]string, count), make([]string, count)
	for i := range tenants {
		tenants[i] = uuid.NewString()
	}
	kinds := []struct {
		thing   string
		tenants []string
	}{{"idle queue", own}, {"idle tenant with a queue", tenants}}
	if !r.tenancy(ctx) {
		r.note("the brokers are single-tenant: per-tenant cost is not measured")
		kinds = kinds[:1]
	}
	var out []StandingCost
	for _, kind := range kinds {
		r.rest(ctx)
		cost, err := r.standingKind(ctx, kind.thing, kind.tenants)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", kind.thing, err)
		}
		out = append(out, cost)
	}
	return out, nil
}

// standingKind measures a queue of each of the tenants; "" is the default one.
func (r *runner) standingKind(ctx context.Context, thing string, tenants []string) (cost StandingCost, err error) {
	name := "bench-" + sideStanding + "-" + uuid.NewString()[:8]
	defer func() {
		deleting, cancel := context.WithTimeout(context.WithoutCancel(ctx), purgePatience)
		defer cancel()
		err = errors.Join(err, r.eachTenant(deleting, tenants, func(c *client.Client, i int) error {
			_, err := c.DeleteQueue(deleting, fmt.Sprint(name, i))
			return err
		}))
	}()
	empty, err := r.memory(ctx)
	if err != nil {
		return cost, err
	}
	quiet, _, err := r.statementRate(ctx, r.config.IdleFor/3)
	if err != nil {
		return cost, err
	}
	err = r.eachTenant(ctx, tenants, func(c *client.Client, i int) error { return useOnce(ctx, c, fmt.Sprint(name, i)) })
	if err != nil {
		return cost, err
	}
	r.rest(ctx)
	used, err := r.memory(ctx)
	if err != nil {
		return cost, err
	}
	still, _, err := r.statementRate(ctx, r.config.IdleFor/3)
	return StandingCost{thing, len(tenants), perOne(used-empty, len(tenants)), still - quiet}, err
}

// eachTenant calls do for each, several at a time, with a client of the first broker.
func (r *runner) eachTenant(ctx context.Context, tenants []string, do func(c *client.Client, i int) error) error {
	const workers = 8
	failed := make(chan error, workers)
	for worker := range workers {
		go func() {
			var c *client.Client
			var err error
			for i := worker; i < len(tenants) && err == nil && ctx.Err() == nil; i += workers {
				if c == nil || tenants[i] != tenants[i-workers] {
					if c != nil {
						c.Close()
					}
					if c, err = client.New(client.Config{
						URLs: []string{r.cluster.Brokers[0].HTTP}, Token: r.cluster.Token,
						Tenant: cmp.Or(tenants[i], r.cluster.Tenant), NoDiscovery: true,
					}); err != nil {
						break
					}
				}
				err = do(c, i)
			}
			if c != nil {
				c.Close()
			}
			failed <- err
		}()
	}
	errs := make([]error, workers)
	for i := range errs {
		errs[i] = <-failed
	}
	return errors.Join(errs...)
}

// useOnce pushes a message and consumes it.
func useOnce(ctx context.Context, c *client.Client, queue string) error {
	results, err := c.Push(ctx, []client.Item{{Queue: queue, Payload: []byte(`{}`)}})
	if err != nil {
		return err
	}
	if results[0].Status != client.Queued {
		return fmt.Errorf("push: %s", results[0].Status)
	}
	got, err := c.Pop(ctx, client.PopRequest{Queue: queue, Group: standingGroup, Mode: "all", Batch: 1})
	if err != nil {
		return err
	}
	if got == nil {
		return errors.New("pop: no messages returned")
	}
	_, err = c.AckEach(ctx, standingGroup, got.Completed())
	return err
}

// tenancy tells whether the first broker heeds the tenant's header: then it refuses one that is no UUID.
func (r *runner) tenancy(ctx context.Context) bool {
	c, err := client.New(client.Config{
		URLs: []string{r.cluster.Brokers[0].HTTP}, Token: r.cluster.Token, Tenant: "none", NoDiscovery: true,
	})
	if err != nil {
		return false
	}
	defer c.Close()
	_, err = c.Queues(ctx)
	return err != nil
}

// rest lets standingPause pass, but no more than the time for which statements are counted: who is in a hurry there is here.
func (r *runner) rest(ctx context.Context) {
	sleepUntil(ctx, time.Now().Add(min(standingPause, r.config.IdleFor)))
}

func perOne(bytes float64, n int) float64 { return max(bytes, 0) / float64(max(n, 1)) }

// parkedPops are connections with a pop that nobody reads the answer of.
type parkedPops struct{ conns []net.Conn }

func (p *parkedPops) close() {
	for _, c := range p.conns {
		_ = c.Close()
	}
	p.conns = nil
}

func parkAll(ctx context.Context, targets []target, queue string, n int) (*parkedPops, error) {
	p := &parkedPops{}
	request := fmt.Appendf(nil, "GET /api/v1/pop/queue/%s?consumerGroup=%s&batch=1&wait=true&timeout=%d HTTP/1.1\r\n"+hostLine+"\r\n",
		url.PathEscape(queue), standingGroup, parkTimeout.Milliseconds())
	for i := range n {
		to, whole := targets[i%len(targets)], request
		if to.header != nil {
			whole = to.appendRequest(nil, request)
		}
		conn, err := to.dial(ctx)
		if err == nil {
			p.conns = append(p.conns, conn)
			_, err = conn.Write(whole)
		}
		if err != nil {
			return p, fmt.Errorf("start long poll %d of %d: %w", i+1, n, err)
		}
	}
	return p, nil
}

// statementRate counts what brokers send a second while they stand still.
func (r *runner) statementRate(ctx context.Context, length time.Duration) (mean, busiest float64, err error) {
	count := func() ([]float64, error) {
		var all []float64
		for _, target := range r.targets {
			got, err := readMetrics(ctx, target, statementsMetric)
			if err != nil {
				return nil, err
			}
			all = append(all, got[statementsMetric])
		}
		return all, nil
	}
	before, err := count()
	if err != nil {
		return 0, 0, err
	}
	began := time.Now()
	sleepUntil(ctx, began.Add(length))
	after, err := count()
	if err != nil {
		return 0, 0, err
	}
	seconds := time.Since(began).Seconds()
	for i := range before {
		mean += (after[i] - before[i]) / seconds / float64(len(before))
		busiest = max(busiest, (after[i]-before[i])/seconds)
	}
	return mean, busiest, nil
}

const (
	statementsMetric = "waggle_pg_statements_total"
	heapMetric       = "go_memstats_heap_inuse_bytes"
	stackMetric      = "go_memstats_stack_inuse_bytes"

	metricsPatience = 30 * time.Second
)

// memory is what the first broker holds: its resident size where the process can be seen, but never less than what its runtime says
// is in use, which resident pages that were free before do not show.
func (r *runner) memory(ctx context.Context) (float64, error) {
	got, err := readMetrics(ctx, r.targets[0], heapMetric, stackMetric)
	if err != nil {
		return 0, err
	}
	inUse := got[heapMetric] + got[stackMetric]
	if pid := r.cluster.Brokers[0].PID; pid > 0 {
		if resident, err := statusBytes(pid, "VmRSS:"); err == nil {
			return max(float64(resident), inUse), nil
		}
	}
	return inUse, nil
}

// readMetrics reads series without labels from a broker.
func readMetrics(ctx context.Context, from target, names ...string) (map[string]float64, error) {
	w := newWire(from, time.Now().Add(metricsPatience))
	defer w.close()
	status, body, err := w.do(ctx, []byte("GET /metrics/prometheus HTTP/1.1\r\n"+hostLine+"\r\n"))
	if err != nil {
		return nil, fmt.Errorf("read metrics: %w", err)
	}
	if status != http.StatusOK {
		return nil, fmt.Errorf("read metrics: status %d: %.200s", status, body)
	}
	values := map[string]float64{}
	scanner := bufio.NewScanner(bytes.NewReader(body))
	for scanner.Scan() {
		name, value, found := bytes.Cut(scanner.Bytes(), []byte{' '})
		if !found {
			continue
		}
		for _, wanted := range names {
			if string(name) == wanted {
				if values[wanted], err = strconv.ParseFloat(string(value), 64); err != nil {
					return nil, fmt.Errorf("read metrics: %s: %w", wanted, err)
				}
			}
		}
	}
	if err := scanner.Err(); err != nil {
		return nil, fmt.Errorf("read metrics: %w", err)
	}
	if len(values) < len(names) {
		return nil, fmt.Errorf("read metrics: one or more of %v are missing", names)
	}
	return values, nil
}
