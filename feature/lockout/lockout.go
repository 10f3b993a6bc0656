// Package lockout keeps older brokers away from features that they would get wrong, and whose migration they could
// otherwise run on. These are the features of package compat that have FirstUse.
//
// The first use of such a feature raises the floor, and only `waggle migrate down` lowers it again. An older broker
// that registers at that very moment is fenced at its next write. Protect catches up with uses that did not raise it.
package lockout

import (
	"context"
	"fmt"
	"slices"
	"time"

	"go.uber.org/zap"

	"waggle/fault"
	"waggle/feature"
	"waggle/feature/lockout/store"
	"waggle/internal/storage/compat"
	"waggle/pg"
	"waggle/pg/schema"
)

// The leader runs Protect once in checkEvery, and once in recheckEvery while an older broker is live.
const checkEvery, recheckEvery = time.Hour, 10 * time.Second

// Require precedes each use of a feature. It fails, and changes nothing, while an older broker is live.
func Require(ctx context.Context, env feature.Env, f *compat.Feature) error {
	if err := env.DB.RequireStep(ctx, f.Step); err != nil {
		return err
	}

	older, err := Try(ctx, env, f)
	if err != nil || older == nil {
		return err
	}
	const format = "%s need %s on every broker: upgrade %s, which runs %s"
	detail := fmt.Sprintf(format, f.Title, f.Release, older.Name, older.Build.Version)
	return fault.Cause{Reason: fault.MigrationRequired, Detail: detail}
}

// Try locks out the builds without the feature. If one of them is live, it returns that broker and changes nothing.
func Try(ctx context.Context, env feature.Env, f *compat.Feature) (older *pg.Broker, _ error) {
	// The floor is read each time, because a restore or a rollback can lower it.
	floor, err := store.ReadFloor(ctx, env.DB)
	if err != nil || floor >= f.Step {
		return nil, err
	}

	live, err := env.DB.LiveBrokers(ctx)
	if err != nil {
		return nil, err
	}
	if older = findOlder(live, f); older != nil {
		return older, nil
	}
	return nil, raiseFloor(ctx, env, f)
}

// Protect raises the floor for the features whose use began without that, such as tasks on release 0.6.0.
//
// An urgent feature locks out even the older brokers that are live. For any other it waits until those have gone, so
// that a rolling upgrade does not stop them all at once. It reports whether such brokers remain.
func Protect(ctx context.Context, env feature.Env) (waits bool, _ error) {
	floor, err := store.ReadFloor(ctx, env.DB)
	if err != nil {
		return false, err
	}
	current, err := env.DB.SchemaVersion(ctx)
	if err != nil {
		return false, err
	}
	live, err := env.DB.LiveBrokers(ctx)
	if err != nil {
		return false, err
	}

	actionable := compat.Select(func(f *compat.Feature) bool { return f.Urgent || findOlder(live, f) == nil })
	exposed, err := compat.FindExposed(ctx, env.DB.General(), current, floor, actionable)
	if err != nil {
		return false, err
	}
	for _, f := range exposed {
		if err := raiseFloor(ctx, env, f); err != nil {
			return false, err
		}
		floor = max(floor, f.Step)
	}

	isPending := func(f *compat.Feature) bool { return f.FirstUse && floor < f.Step && findOlder(live, f) != nil }
	return slices.ContainsFunc(compat.Features, isPending), nil
}

// Lead calls Protect until the context ends. Several brokers may run it at once.
func Lead(ctx context.Context, env feature.Env) {
	feature.NewLoop("lock-out", checkEvery, env.Logger).Run(ctx, func(ctx context.Context) (time.Duration, error) {
		waits, err := Protect(ctx, env)
		if waits {
			return recheckEvery, err
		}
		return checkEvery, err
	})
}

// findOlder returns a broker without the feature, or nil.
func findOlder(live []pg.Broker, f *compat.Feature) *pg.Broker {
	for i := range live {
		if live[i].Build.Knows < f.Step {
			return &live[i]
		}
	}
	return nil
}

func raiseFloor(ctx context.Context, env feature.Env, f *compat.Feature) error {
	needed := f.Step
	if f.Early {
		needed = schema.BuildNeeds
	}
	if err := store.RaiseFloor(ctx, env.DB, f.Step, needed); err != nil {
		return err
	}

	env.Logger.Info("minimum compatible version raised, because a feature is in use",
		zap.String("feature", f.Name), zap.Int("step", f.Step))
	return nil
}
