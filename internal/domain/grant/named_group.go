package grant

// NamesGroup reports whether the set may use a group that reads no queue, such as that of Kafka Connect's workers.
// A grant for any group of some queues is not enough, because nothing ties the group to those queues.
func (s Set) NamesGroup(group string) bool {
	for _, granted := range s.rules() {
		if granted.action&(Consume|Manage) == 0 || !granted.group.matches(group) {
			continue
		}
		if granted.group != "*" || granted.name == "*" {
			return true
		}
	}
	return s.all
}
