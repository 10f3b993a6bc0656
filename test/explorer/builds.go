package explorer

import (
	"encoding/json"
	"net/http"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/internal/testkit"
	"waggle/internal/testkit/faketime"
	"waggle/internal/testkit/releasetest"
	"waggle/pg/pgtest"
)

// builds is the program under test, the release before it, and what they and this machine can do.
type builds struct {
	program string
	// previousVersion is empty if there is no earlier release.
	previousVersion string
	buildPrevious   func() (string, error)
	// offers has the program's changing routes, options and settings, as in row.covers.
	offers              []string
	hasPooler, hasClock bool
}

// newBuilds takes the path of a program, or an empty string for this checkout's.
func newBuilds(t *testing.T, program string) *builds {
	if program == "" {
		program = testkit.Program(t)
	}
	b := &builds{program: program}

	output, err := exec.CommandContext(t.Context(), program, "version").Output()
	require.NoError(t, err, "PROGRAM must be the path of a waggle binary")
	for _, release := range releasetest.All(t) {
		if strings.Contains(string(output), " "+release.Version) {
			break
		}
		b.previousVersion, b.buildPrevious = release.Version, release.Builder(t)
	}

	t.Run("offers", func(t *testing.T) { b.offers = offersOf(t, program) })
	t.Run("pooler", func(t *testing.T) {
		pgtest.RequirePreparedStatements(t)
		b.hasPooler = true
	})
	t.Run("clock", func(t *testing.T) { b.hasClock = faketime.Require(t) != "" })
	return b
}

// offersOf reads a build's OpenAPI document.
func offersOf(t *testing.T, program string) []string {
	broker := testkit.NewMember(t, "offers", pgtest.New(t, pgtest.Empty()).URL)
	broker.Build = program
	broker.Restart(t)

	var document struct {
		Paths      map[string]map[string]json.RawMessage
		Components struct {
			Schemas map[string]struct{ Properties map[string]json.RawMessage }
		}
	}
	response := testkit.Call(t, http.MethodGet, broker.URL+"/api/v1/openapi.json", "")
	require.NoError(t, json.Unmarshal([]byte(response.Body), &document))

	var offers []string
	for path, methods := range document.Paths {
		for method := range methods {
			if slices.Contains([]string{"post", "put", "patch", "delete"}, method) {
				offers = append(offers, strings.ToUpper(method)+" "+path)
			}
		}
	}
	for kind, schema := range map[string]string{"option ": "QueueOptions", "setting ": "GroupSettings"} {
		for name := range document.Components.Schemas[schema].Properties {
			offers = append(offers, kind+name)
		}
	}
	return offers
}

// canRun reports whether the program and this machine have all that a row needs.
func (b *builds) canRun(r *row) bool {
	var c setup
	if r.prepare != nil {
		r.prepare(&c)
	}
	lacks := func(covered string) bool { return !slices.Contains(b.offers, covered) }

	switch {
	case slices.ContainsFunc(r.covers, lacks), r.needs.include(tasks) && lacks(post("/tasks/declare")):
		return false
	case c.pooler && !b.hasPooler, c.wrongClock && !b.hasClock, c.needsPrevious && b.previousVersion == "":
		return false
	}
	return true
}

// adapt leaves out what cannot run, and what is known to fail on the previous release if the plan has that.
func (b *builds) adapt(p plan) plan {
	canTake := func(s step) bool { return b.canRun(s.row) }
	p.options = filter(p.options, b.canRun)
	p.faults = filter(p.faults, canTake)
	p.scripts = filter(p.scripts, func(s script) bool { return b.canRun(s.consumer) })

	for i := range p.scripts {
		p.scripts[i].steps = filter(p.scripts[i].steps, canTake)
	}
	if !setupOf(p).needsPrevious {
		return p
	}

	p.faults = withoutKnownFaults(p, script{steps: p.faults, consumer: &row{}}, b.previousVersion).steps
	for i := range p.scripts {
		p.scripts[i] = withoutKnownFaults(p, p.scripts[i], b.previousVersion)
	}
	return p
}

func withoutKnownFaults(p plan, s script, release string) script {
	isAbsent := func(name string) bool { return !s.uses(name) && named(p.clusterWide(), name) == nil }
	for _, known := range knownFaults[release] {
		if !slices.ContainsFunc(known.together, isAbsent) {
			s.steps = filter(s.steps, func(st step) bool { return st.row.name != known.leftOut })
		}
	}
	return s
}
