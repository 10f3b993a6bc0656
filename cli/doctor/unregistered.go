package doctor

import (
	"slices"

	"waggle/pg"
	"waggle/pg/cluster"
)

// unregistered finds running brokers that have this cluster's ID, but do not write to its database.
func unregistered(f *Facts) []Finding {
	var out []Finding
	reported := map[string]bool{}
	report := func(startID, name, address, database string) {
		if reported[startID] {
			return
		}
		reported[startID] = true
		if address != "" {
			name += " at " + address
		}
		out = append(out, found("unregistered-peer", "%s has this cluster's ID, but sends no heartbeats to %s",
			name, database))
	}

	for _, b := range f.Brokers {
		for _, m := range b.Members {
			tried := f.probeOf(m.StartID, httpFlag)
			gone := tried.err != nil || tried.misdirected
			switch {
			case m.State == "unregistered" && !gone:
				report(m.StartID, m.Name, m.Address, "the database of "+b.Cluster.Self)
			case m.Self && tried.alive && f.lacksRow(b.Cluster.ClusterID, m.StartID):
				report(m.StartID, m.Name, b.URL, "the examined database")
			}
		}
	}

	if f.Database != nil {
		for _, b := range f.Database.Registry {
			if b.SeenAgo > pg.LiveWithin && f.probeOf(b.StartID.String(), httpFlag).healthy {
				report(b.StartID.String(), b.Name, b.HTTP, "the examined database")
			}
		}
	}
	return out
}

// lacksRow reports whether the examined database has a broker's cluster ID, but does not list the broker.
func (f *Facts) lacksRow(clusterID, startID string) bool {
	d := f.Database
	if d == nil || d.Registry == nil || d.Leader == nil || d.Leader.ClusterID.String() != clusterID {
		return false
	}
	return !slices.ContainsFunc(d.Registry, func(b cluster.Broker) bool { return b.StartID.String() == startID })
}
