package doctor

import "strings"

// sequences finds what a move by logical replication leaves.
func sequences(f *Facts) []Finding {
	if f.Database == nil || len(f.Database.SequencesBehind) == 0 {
		return nil
	}

	names := strings.Join(f.Database.SequencesBehind, ", ")
	finding := found("sequences-behind", "these sequences would issue IDs that are in use: %s", names)
	return []Finding{finding.with("As the owner of the tables, run `%s`", f.Database.SequencesRepair)}
}
