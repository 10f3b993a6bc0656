package taskregistry

import (
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/internal/domain/grant"
	"waggle/internal/testkit/featuretest"
)

func (f *fixture) setPaused(task string, paused bool) []string {
	f.t.Helper()
	warnings, err := f.SetPaused(f.t.Context(), tenant, "shop", task, paused)
	require.NoError(f.t, err)
	return warnings
}

func TestAPauseOutlastsRegistrationsAndKeepsTheLimit(t *testing.T) {
	f := newFixture(t)
	f.accept(first(limits{"render": two}))
	start := f.generations()

	require.Empty(t, f.setPaused("render", true))
	require.Empty(t, f.setPaused("render", true))
	require.Equal(t, start+3, f.generations())

	f.accept(first(limits{"render": slow}))
	require.Equal(t, 3, f.count("task where paused"))

	require.Empty(t, f.setPaused("render", false))
	require.Equal(t, 3, f.count("task where not paused and rate_per_second = 0.5"))
}

func TestAnUnknownTaskIsPausedWithAWarning(t *testing.T) {
	f := newFixture(t)
	f.accept(first(limits{"render": {}}))

	want := "no worker of app shop has registered the task rendr; did you mean render?"
	require.Equal(t, []string{want}, f.setPaused("rendr", true))
	require.Equal(t, []string{"rendr"}, f.names("paused"))
	require.Empty(t, f.setPaused("rendr", false))
	require.Contains(t, f.setPaused("other", false)[0], "waggle task list shop")
}

func TestPausesStayInTheirQueuesAndTenant(t *testing.T) {
	f := newFixture(t)
	f.accept(first(limits{"render": {}}))
	stranger := uuid.New()

	_, err := f.SetPaused(t.Context(), stranger, "shop", "render", true)
	require.Equal(t, NoApp("shop"), err)
	_, err = f.SetPaused(featuretest.Granted(t, "consume:shop.*"), tenant, "shop", "render", true)
	require.Equal(t, &grant.MissingError{Grant: "manage:shop.*"}, err)

	partly := featuretest.Granted(t, "manage:shop.high", "manage:shop.low")
	warnings, err := f.SetPaused(partly, tenant, "shop", "render", true)
	require.NoError(t, err)
	require.Len(t, warnings, 1)
	require.Contains(t, warnings[0], "unchanged in queue shop.normal")
	require.Equal(t, 2, f.count("task where paused"))
}
