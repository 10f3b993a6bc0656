package sequences

// Margin is the least distance between the highest ID and the next one after a repair.
const Margin = margin

// Column is an entry of the catalog.
type Column struct {
	// Owner is the table of the identity column.
	Owner, Table, Name string
	Indexed            bool
}

// Columns returns the identity columns and their holders.
func Columns() (columns []Column) {
	for _, s := range catalog {
		for _, h := range s.allHolders() {
			columns = append(columns, Column{Owner: s.table, Table: h.table, Name: h.column, Indexed: h.indexed})
		}
	}
	return columns
}
