package doctor

import (
	"fmt"
	"slices"
	"strings"
)

// mesh finds brokers that live by the registry and are not heard by one that was asked.
func mesh(f *Facts) []Finding {
	live := f.live()
	var out []Finding
	var without []string
	for _, b := range f.Brokers {
		if b.Cluster == nil {
			continue
		}
		var silent []string
		off := false
		for _, m := range b.Members {
			// Without the database only the registry's word is there for one that nobody hears.
			lives := slices.ContainsFunc(live, func(l liveBroker) bool { return l.startID == m.StartID }) ||
				m.State == "unheard" && (f.Database == nil || f.Database.Registry == nil)
			switch {
			case m.Self:
				off = m.State == "off"
			case m.Registered && lives && (m.State == "unheard" || m.State == "dead" || m.State == "suspect"):
				silent = append(silent, fmt.Sprintf("%s at %s (%s)", m.Name, m.Address, m.Hint))
			}
		}
		switch {
		case off:
			without = append(without, b.Cluster.Self)
		case len(silent) > 0:
			out = append(out, found("split-mesh", "%s receives no mesh traffic from %s", b.Cluster.Self, strings.Join(silent, ", ")).
				with("Fix the cause shown in parentheses; see `waggle mesh members --url %s` for details.", b.URL))
		}
	}
	if len(without) > 0 {
		out = append(out, found("mesh-off", "%s %s with --mesh=off", strings.Join(without, ", "), isOrAre(without, "runs", "run")))
	}
	return out
}
