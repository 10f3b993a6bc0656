package pg

import (
	"slices"

	"github.com/jackc/pgx/v5/pgconn"

	"waggle/internal/storage/objectref"
)

func (f *Flush) hasObjects() bool {
	return slices.ContainsFunc(f.Appends, func(a Append) bool { return a.ObjectID != 0 })
}

// storedBytes returns the size of an uploaded body, or 0 for any other.
func (a *Append) storedBytes() int {
	if a.ObjectID == 0 {
		return 0
	}
	return objectref.BodySize(a.Body)
}

func (f *Flush) sendObjectCheck(send func(preparedName, ...[]byte)) {
	uploaded := slices.DeleteFunc(slices.Clone(f.Appends), func(a Append) bool { return a.ObjectID == 0 })
	send("flush_objects",
		int8s(uploaded, func(a *Append) int64 { return a.Partition }),
		byteas(uploaded, func(a *Append) []byte { return []byte(a.ObjectName) }),
		int8s(uploaded, func(a *Append) int64 { return a.ObjectID }))
}

func readObjectCheck(pipeline *pgconn.Pipeline, all []Appending) error {
	refused := map[int64]bool{}
	err := read(pipeline, func(r *row) { refused[r.int64()] = true })
	for i := range all {
		all[i].ObjectRefused = refused[all[i].Partition]
	}
	return err
}
