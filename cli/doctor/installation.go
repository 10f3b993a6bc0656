package doctor

// installation finds brokers that do not belong to the examined database and schema.
func installation(f *Facts) []Finding {
	if f.Database == nil || f.Database.Leader == nil {
		return nil
	}

	var out []Finding
	examined := f.Database.Leader.ClusterID.String()
	for _, b := range f.Brokers {
		if b.Cluster != nil && b.Cluster.ClusterID != "" && b.Cluster.ClusterID != examined {
			out = append(out, found("other-installation",
				"%s belongs to cluster %s, which is not the one in schema %s of this database",
				b.URL, b.Cluster.ClusterID, f.schema))
		}
	}
	return out
}
