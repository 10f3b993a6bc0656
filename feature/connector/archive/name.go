package archive

import (
	"crypto/sha256"
	"fmt"
	"path"
	"strings"

	"github.com/google/uuid"

	"waggle/broker"
	"waggle/feature/connector/archive/store"
)

const (
	// maxFolder stays below the 255 bytes of stores that keep objects in a file system.
	maxFolder = 200
	// createdLayout sorts by time.
	createdLayout = "20060102T150405.000000Z"
)

// objectName returns a new name for the offsets from start up to end.
//
// The partition's creation time sorts the objects of a recreated partition after the earlier ones. The random part
// keeps a restored database, or another installation, from replacing an object that it did not plan.
func (a *Archiver) objectName(p store.Partition, start, end int64) string {
	random := uuid.New()
	file := fmt.Sprintf("%s-%019d-%019d-%x%s",
		p.CreatedAt.UTC().Format(createdLayout), start, end-1, random[10:], a.format.suffix)
	return a.pathOf(p, file)
}

// pathOf returns the name of a partition's file below the destination's prefix.
func (a *Archiver) pathOf(p store.Partition, file string) string {
	tenant := "default"
	if a.tenant != broker.DefaultTenant {
		tenant = a.tenant.String()
	}
	return path.Join(a.Destination.Prefix, tenant, folderName(a.Destination.Queue), folderName(p.Name), file)
}

// folderName returns a distinct, safe path element for any name. It escapes a leading dot or underscore too, because
// query engines skip such folders.
func folderName(name string) string {
	var escaped strings.Builder
	for i, c := range []byte(name) {
		isAlphanumeric := 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || '0' <= c && c <= '9'
		if isAlphanumeric || c == '-' || i > 0 && (c == '.' || c == '_') {
			escaped.WriteByte(c)
		} else {
			fmt.Fprintf(&escaped, "%%%02X", c)
		}
	}
	if name != "" && escaped.Len() <= maxFolder {
		return escaped.String()
	}

	sum := sha256.Sum256([]byte(name))
	return fmt.Sprintf("%.160s~%x", escaped.String(), sum[:16])
}
