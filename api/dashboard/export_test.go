package dashboard

import (
	"maps"
	"slices"
)

// FormNames lists every action, so that tests cover new ones.
func FormNames() []string { return slices.Sorted(maps.Keys(actions)) }

// PageNames lists every page that is not a form.
func PageNames() (names []string) {
	for _, r := range routes {
		if r.parent != r.name {
			names = append(names, r.name)
		}
	}
	return names
}
