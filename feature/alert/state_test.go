package alert

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/stretchr/testify/require"

	"waggle/feature/pushitem"
	"waggle/internal/domain/health"
)

// timeline applies observations of one kind at chosen times, with the default settings.
type timeline struct {
	state   state
	tracker *tracker
}

func newTimeline() *timeline {
	return &timeline{state: state{Alerts: map[string]map[string]*alert{}}, tracker: newTracker(kindLag)}
}

// at returns the new messages as "STATE SUBJECT".
func (l *timeline) at(second int64, seen *observation) (messages []string) {
	l.state.Unsent = nil
	l.tracker.apply(&l.state, seen, Settings{After: DefaultAfter}, time.Unix(second, 0))
	for _, m := range l.state.Unsent {
		messages = append(messages, m.State+" "+m.Subject)
	}
	return messages
}

func problems(subjects ...string) *observation {
	seen := newObservation()
	for _, subject := range subjects {
		seen.add(subject, &health.Finding{Summary: subject + " is late"})
	}
	return seen
}

func TestAProblemMustLastAndMustStayAway(t *testing.T) {
	t.Parallel()
	l := newTimeline()

	require.Empty(t, l.at(0, problems("a", "brief")))
	require.Empty(t, l.at(60, problems("a")))
	require.Empty(t, l.at(119, problems("a", "brief")))
	require.Equal(t, []string{"firing a"}, l.at(120, problems("a", "brief")))

	require.Empty(t, l.at(130, problems()))
	require.Empty(t, l.at(180, problems("a")), "a short gap neither resolves nor repeats it")
	require.Empty(t, l.at(190, problems()))
	require.Empty(t, l.at(249, problems()))
	require.Equal(t, []string{"resolved a"}, l.at(250, problems()))
	require.Equal(t, time.Unix(0, 0), l.state.Unsent[0].Since)
	require.Empty(t, l.state.Alerts)
}

func TestAnUnknownSubjectNeitherFiresNorResolves(t *testing.T) {
	t.Parallel()
	for _, unknown := range []*observation{{partial: true}, {unknown: map[string]bool{"a": true}}} {
		l := newTimeline()
		l.at(0, problems("a"))
		require.Empty(t, l.at(200, unknown))
		require.Equal(t, []string{"firing a"}, l.at(201, problems("a")))

		require.Empty(t, l.at(300, unknown))
		require.Empty(t, l.at(900, unknown))
	}
}

func TestOneAlertStandsForThoseBeyondTheLimit(t *testing.T) {
	t.Parallel()
	var subjects []string
	for i := range 3 * maxAlerts {
		subjects = append(subjects, fmt.Sprintf("%03d", i))
	}
	l := newTimeline()
	late := subjects[maxAlerts:]

	l.at(0, problems(late...))
	fired := l.at(120, problems(subjects...))
	require.Len(t, fired, maxAlerts+1)
	require.Equal(t, []string{"firing *", "firing 100"}, fired[:2], "new problems displace no alert")

	l.at(130, problems(late[:maxAlerts]...))
	require.Equal(t, []string{"resolved *"}, l.at(190, problems(late[:maxAlerts]...)))
}

func TestDifferentNamesHaveDifferentSubjects(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(1, 2))
	pieces := []string{"a", "/", "%", "%2F", "*", "\x00", "\xff", "\ufffd", "é", strings.Repeat("é", 499)}
	named := map[string]string{overflowSubject: "the overflow"}

	for range 3000 {
		names := make([]string, 1+random.IntN(3))
		for range random.IntN(5) {
			names[random.IntN(len(names))] += pieces[random.IntN(len(pieces))]
		}

		subject, described := subjectOf(names...), fmt.Sprintf("%q", names)
		if earlier, taken := named[subject]; taken {
			require.Equal(t, earlier, described)
		}
		named[subject] = described
		require.True(t, utf8.ValidString(subject))
		require.NotContains(t, subject, "\x00")
		require.LessOrEqual(t, len(kindDeadLetters+":"+subject), pushitem.MaxKey)
	}
}

func TestAReportIsBoundedAndKeepsTheFailures(t *testing.T) {
	t.Parallel()
	connectors := make([]Connector, maxConnectors+1)
	connectors[maxConnectors].LastError = "\x00" + strings.Repeat("é", maxErrorBytes)

	kept := bounded(connectors)
	require.Len(t, kept, maxConnectors)
	require.Equal(t, " "+strings.Repeat("é", maxErrorBytes/2-1), kept[0].LastError)
}
