package dashboard

func (v *visit) ephemeral() {
	list, err := v.client.Admin().EphemeralQueues(v.ctx)
	v.ok(err)
	s := v.section("In memory", "Name", "When full", "#Depth", "#Size", "#Partitions", "#Groups").orElse("No ephemeral queues. A push creates one:", `waggle ephemeral push presence '{"user":7}'`)
	for _, q := range paged(v, s, list) {
		s.add(text(q.Queue), text(q.Options.Policy), number(q.Depth), size(q.Bytes), number(q.Partitions), number(q.Groups))
	}
}
