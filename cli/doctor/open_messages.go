package doctor

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"waggle/client"
	"waggle/internal/domain/health"
	"waggle/internal/domain/jobinfo"
	"waggle/pg"
)

// manyOpen returns the number of open messages from which a group is reported.
func manyOpen(maxOpen int64) int64 { return maxOpen * 2 / 3 }

// askAboutCrowded adds what only a broker knows: how many open messages fit in its memory, and their keys.
func (f *Facts) askAboutCrowded(ctx context.Context, config *Config) {
	healthy := slices.IndexFunc(f.Brokers[:len(config.URLs)], func(b BrokerFacts) bool { return b.Err == nil })
	if f.Database == nil || healthy < 0 {
		return
	}

	f.crowded = map[pg.CrowdedGroup]*client.DeliveryOpen{}
	for _, g := range f.Database.Crowded {
		open, err := askAboutGroup(ctx, config.URLs[healthy], config.Token, g)
		if err != nil {
			f.Missed = append(f.Missed, fmt.Sprintf("could not read the open messages of %s: %v", groupOf(g), err))
		}
		f.crowded[g] = open
	}
}

func askAboutGroup(ctx context.Context, url, token string, g pg.CrowdedGroup) (*client.DeliveryOpen, error) {
	config := client.Config{URLs: []string{url}, Token: token, Timeout: databasePatience, Rounds: 1, NoDiscovery: true}
	if health.OfTenant(g.Tenant) != "" {
		config.Tenant = g.Tenant
	}
	broker, err := client.New(config)
	if err != nil {
		return nil, err
	}
	defer broker.Close()

	d, err := broker.Delivery(ctx, client.DeliveryQuery{Queue: g.Queue, Group: g.Group, Partition: g.Partition})
	if err != nil {
		return nil, err
	}
	return d.Open, nil
}

func groupOf(g pg.CrowdedGroup) health.Group {
	return health.Group{Tenant: g.Tenant, Queue: g.Queue, Name: g.Group}
}

// openMessages finds groups with key or message delivery that are at or near their maxOpen.
func openMessages(f *Facts) []Finding {
	if f.Database == nil {
		return nil
	}

	var out []Finding
	for _, g := range f.Database.Crowded {
		limit := openLimitOf(g, f.crowded[g])
		switch {
		case limit.Stopped():
			out = append(out, shared(limit.Check()))
		case g.Open >= manyOpen(limit.Limit()):
			out = append(out, found("open-message-limit",
				"%s has %d open messages, and %s: from %d on, partitions with many waiting messages are not read",
				limit.Group, g.Open, limit.LimitText(), jobinfo.NearLimit(int(limit.Limit()))))
		}
	}
	return out
}

// openLimitOf joins the database's facts with those of a broker, which may be nil.
func openLimitOf(g pg.CrowdedGroup, open *client.DeliveryOpen) health.OpenLimit {
	limit := health.OpenLimit{
		Group: groupOf(g), Open: g.Open, MaxOpen: g.MaxOpen, Highest: jobinfo.HighestMaxOpen,
		Partition: g.Partition, Waiting: g.Waiting, Unread: g.Unread,
	}
	if open == nil {
		return limit
	}

	limit.Highest = cmp.Or(open.HighestLimit, limit.Highest)
	if m := open.Blocker; m != nil {
		limit.Key = health.BusyKey{
			Text: m.Key, Base64: m.KeyBase64, Encrypted: m.Encrypted, Offset: m.Offset, Behind: m.Blocks,
		}
	}
	return limit
}
