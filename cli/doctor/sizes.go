package doctor

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"waggle/client"
	"waggle/internal/domain/health"
	"waggle/internal/domain/queuesize"
	"waggle/pg"
)

// sizesRead bounds the queues that are examined in the database, and sizesAsked those that cost a request each.
const sizesRead, sizesAsked = 500, 30

func (f *Facts) readSizes(ctx context.Context, e *pg.Examination) (err error) {
	unbounded := func(r *queuesize.Report) bool { return r.Policy.Unbounded() && r.Messages > 0 }
	f.sizes, err = e.QueueSizes(ctx, pg.SizeQuery{Limit: sizesRead, Growth: unbounded, Holders: queuesize.All})
	return err
}

// askAboutSizes stands in for the database. A broker shows only the queues of the caller's tenant.
func (f *Facts) askAboutSizes(ctx context.Context, config *Config) {
	healthy := slices.IndexFunc(f.Brokers[:len(config.URLs)], func(b BrokerFacts) bool { return b.Cluster != nil })
	if healthy < 0 {
		return
	}

	err := patiently(ctx, func(ctx context.Context) error {
		return f.askSizes(ctx, config.URLs[healthy], config.Token)
	})
	if err != nil && !errors.Is(err, client.ErrUnsupported) && !errors.Is(err, client.ErrNotFound) {
		f.Missed = append(f.Missed, "could not check queue sizes: "+err.Error())
	}
}

func (f *Facts) askSizes(ctx context.Context, url, token string) error {
	broker, err := client.New(client.Config{
		URLs: []string{url}, Token: token, Timeout: databasePatience, Rounds: 1, NoDiscovery: true,
	})
	if err != nil {
		return err
	}
	defer broker.Close()

	queues, err := broker.Queues(ctx)
	if err != nil {
		return err
	}
	slices.SortFunc(queues, func(a, b client.QueueSummary) int { return cmp.Compare(urgency(b), urgency(a)) })

	for _, q := range queues[:min(len(queues), sizesAsked)] {
		size, err := broker.QueueSize(ctx, q.Name)
		if errors.Is(err, client.ErrNotFound) {
			continue
		}
		if err != nil {
			return err
		}
		f.sizes = append(f.sizes, &size)
	}
	return nil
}

// urgency ranks the queues near their limit above the largest ones.
func urgency(q client.QueueSummary) int64 {
	if q.MaxBytes > 0 && float64(q.StoredBytes) >= queuesize.NearlyFullShare*float64(q.MaxBytes) {
		return queuesize.MaxLimit + q.StoredBytes
	}
	return q.StoredBytes
}

// sizes finds full and growing queues, and the groups that hold retention back.
func sizes(f *Facts) (out []Finding) {
	listed := map[string]int{}
	for _, report := range f.sizes {
		for _, finding := range (health.Size{Report: report}).Check() {
			listed[finding.Name]++
			if listed[finding.Name] <= shown {
				out = append(out, shared(finding))
			}
		}
	}
	return out
}
