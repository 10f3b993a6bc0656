package compat

import (
	"cmp"
	"fmt"
	"slices"
)

// Effect is what an older broker does with a feature.
type Effect string

const (
	// Ignores means that it runs, and that the feature does not work through it.
	Ignores Effect = "ignores"
	// LockedOut means that it would get the feature wrong, and so cannot start.
	LockedOut Effect = "locked-out"
)

// Feature is an entry of the table.
type Feature struct {
	// Name identifies it in JSON output, and never changes.
	Name string
	// Title names it in a sentence, and Page is its page below docs.
	Title, Page string
	// Release is the one that brought it.
	Release string
	// Step is the migration that it needs, or 0. Builds that know the migration know the feature.
	Step int
	// Early says that it works before Step is applied.
	Early bool

	// Effect is what the release before does with it.
	Effect Effect
	// Older says so in words. It continues the sentence "An older broker", or "An older broker would" if that is
	// locked out.
	Older string
	// Stop says how to stop using it, or what else to do before a rollback. It may be empty.
	Stop string
	// Loses says which data goes when Step is reverted. It may be empty.
	Loses []Loss

	// Always says that brokers use it by themselves.
	Always bool
	// probes find its uses. A feature that leaves no trace in the database has none.
	probes []probe
	// commands returns those that end a use. It may be nil.
	commands func(Use) []Command
}

// Traceable reports whether the database shows if the feature is in use.
func (f *Feature) Traceable() bool { return f.Always || len(f.probes) > 0 }

// AvailableAt reports whether the feature can have an effect on a database with this schema version.
func (f *Feature) AvailableAt(current int) bool {
	return current >= f.Step || f.Early
}

// Named returns a feature of the table. It panics if there is none.
func Named(name string) *Feature {
	index := slices.IndexFunc(Features, func(f *Feature) bool { return f.Name == name })
	if index < 0 {
		panic("no feature named " + name)
	}
	return Features[index]
}

// Select returns the features that a function keeps, oldest first.
func Select(keep func(*Feature) bool) []*Feature {
	return slices.DeleteFunc(slices.Clone(Features), func(f *Feature) bool { return !keep(f) })
}

// WaitingFor returns the features that users cannot have until these migrations are applied.
func WaitingFor(steps []int) []*Feature {
	return Select(func(f *Feature) bool { return slices.Contains(steps, f.Step) && !f.Early && !f.Always })
}

// Titles returns the title of each feature.
func Titles(features []*Feature) []string {
	titles := make([]string, len(features))
	for i, f := range features {
		titles[i] = f.Title
	}
	return titles
}

// Series is the first two numbers of a version. Its releases have the same features and migrations.
type Series struct{ Major, Minor int }

// SeriesOf reads a version such as 0.6.0, 0.6 or 0.7.0-rc.1. It reports false for any other text.
func SeriesOf(version string) (series Series, ok bool) {
	_, err := fmt.Sscanf(version, "%d.%d", &series.Major, &series.Minor)
	return series, err == nil
}

// Compare orders two versions by their series. A text that is no version comes first.
func Compare(a, b string) int {
	first, _ := SeriesOf(a)
	second, _ := SeriesOf(b)
	return cmp.Or(cmp.Compare(first.Major, second.Major), cmp.Compare(first.Minor, second.Minor))
}
