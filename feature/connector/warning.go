package connector

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/google/uuid"
)

// Every setting takes effect, is refused, or gets a warning. It is refused if ignoring it could lose, misroute or
// expose messages or credentials. testdata/settings.yaml names the test of each setting.

// warn reports a setting that has no effect. The cause names the remedy, and holds no value of the file.
func (d *decoder) warn(path, format string, args ...any) {
	warning := &FileError{Line: d.lineOf(path), Path: keyPath(path), Cause: fmt.Sprintf(format, args...)}
	d.warnings = append(d.warnings, warning)
}

// isGiven reports whether the file has a key, even with an empty value.
func (d *decoder) isGiven(path string) bool { return d.lines[keyPath(path)] != 0 }

// checkTenant refuses a tenant that is not used. toTable says that the messages go to a table, past all queues.
func (d *decoder) checkTenant(path string, tenant uuid.UUID, toTable bool) {
	path += ".tenant"
	switch {
	case !d.isGiven(path):
	case tenant == uuid.Nil:
		d.fail(path, "the nil UUID selects the default tenant; remove the key, or name another tenant")
	case toTable:
		d.fail(path, "does not apply to the rows of an inbox table; separate tenants by table or by source")
	}
}

// checkColumnMapping refuses spellings of a column that disagree.
func (d *decoder) checkColumnMapping(path string, mapping map[string]string) {
	spellings := map[string]string{}
	for _, name := range slices.Sorted(maps.Keys(mapping)) {
		column := strings.ToLower(strings.ReplaceAll(name, "_", ""))
		first, seen := spellings[column]
		switch {
		case !seen:
			spellings[column] = name
		case mapping[first] != mapping[name]:
			d.fail(path+"."+name, "conflicts with %s, which maps the same column; remove one of them", first)
		}
	}
}

// checkCancelledOutboxKeys reports the keys of an outbox that another key cancels.
func (d *decoder) checkCancelledOutboxKeys(path string, o *Outbox) {
	if o.After == "delete" && o.RetentionDays > 0 {
		d.warn(path+".retentionDays", "keeps no row, because after: delete removes each at once; use after: mark")
	}

	// A queue gets a row through the first route that matches.
	type target struct{ pattern, queue string }
	routed := map[target]bool{}
	for i, route := range o.Routes {
		for _, queue := range route.Queues {
			isRouted := routed[target{route.TopicPattern, queue}] || routed[target{"**", queue}]
			if isRouted && route.Transform != nil {
				d.fail(fmt.Sprintf("%s.routes[%d].transform", path, i),
					"never applies to the queue %q, which an earlier route serves; move this route up", queue)
			}
		}
		for _, queue := range route.Queues {
			routed[target{route.TopicPattern, queue}] = true
		}
	}
}
