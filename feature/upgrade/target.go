package upgrade

import (
	"fmt"
	"slices"
	"strings"

	"waggle/internal/storage/compat"
	"waggle/pg/schema"
)

// Target is the build that all brokers are to run.
type Target struct {
	schema.Build
	// isExact says that Version is a whole version, and not only a series such as 0.6.
	isExact bool
}

// ThisBuild is the target of an upgrade to the running program.
func ThisBuild(version string) Target { return Target{Build: schema.ThisBuild(version), isExact: true} }

// ParseTarget takes the version of a release in schema.Window. A patch release counts as its minor release.
func ParseTarget(version string) (Target, error) {
	version = strings.TrimPrefix(version, "v")
	_, isVersion := compat.SeriesOf(version)

	var known []string
	for _, release := range schema.Window() {
		if isVersion && compat.Compare(version, release.Version) == 0 {
			target := Target{Build: release.Build, isExact: strings.Count(version, ".") > 1}
			target.Version = version
			return target, nil
		}
		known = append(known, release.Version)
	}

	const format = "this build cannot share a cluster with a release %q; choose one of %s, or plan with another build"
	return Target{}, fmt.Errorf(format, version, strings.Join(known, ", "))
}

// release returns the release whose features the target has. A development build can have any version.
func (t Target) release() string { return releaseOf(t.Knows, t.Version) }

// lacks reports whether the feature came later.
func (t Target) lacks(f *compat.Feature) bool { return compat.Compare(f.Release, t.release()) > 0 }

// runsOn reports whether a broker needs no replacement.
func (t Target) runsOn(m schema.Member) bool {
	if t.isExact {
		return m.Version == t.Version
	}
	return compat.Compare(m.Version, t.Version) == 0
}

// precedes reports whether a broker is of a later release.
func (t Target) precedes(m schema.Member) bool {
	return m.Knows > t.Knows || compat.Compare(releaseOf(m.Knows, m.Version), t.release()) > 0
}

// releaseOf returns a build's version, or the first release with its migrations if that is later.
func releaseOf(knows int, version string) string {
	index := slices.IndexFunc(schema.Releases, func(r schema.Release) bool { return r.Knows == knows })
	if index >= 0 && compat.Compare(version, schema.Releases[index].Version) < 0 {
		return schema.Releases[index].Version
	}
	return version
}

// OldestAdmitted returns the oldest release that the database's floors admit, or an empty string if none is known.
func OldestAdmitted(at schema.DatabaseStatus) string {
	index := slices.IndexFunc(schema.Releases, func(r schema.Release) bool {
		return r.Knows >= at.Floor && r.RecordKnows >= at.RecordFloor
	})
	if index < 0 {
		return ""
	}
	return schema.Releases[index].Version
}
