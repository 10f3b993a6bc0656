package taskstats

import (
	"cmp"
	"context"
	"maps"
	"math"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/google/uuid"

	"waggle/client"
	"waggle/feature"
	"waggle/feature/job"
	"waggle/feature/taskstats/store"
	"waggle/internal/domain/argument"
	"waggle/internal/domain/grant"
	"waggle/internal/domain/taskinfo"
	"waggle/pg"
)

// Limits lists the limits of an app, and a page of their values. It needs the grant to inspect all queues of the app,
// because they share the limits. q.Limit must be positive. Its errors include those of List.
func (s *Service) Limits(ctx context.Context, tenant uuid.UUID, q client.LimitQuery) (client.LimitList, error) {
	ctx, cancel := context.WithTimeout(pg.OneHistory(ctx), readTimeout)
	defer cancel()

	for _, queue := range taskinfo.Queues(q.App) {
		if err := grant.Require(ctx, grant.ToInspect(queue)); err != nil {
			return client.LimitList{}, err
		}
	}
	from, err := firstGate(q)
	if err != nil {
		return client.LimitList{}, err
	}
	a, err := s.surveyLimits(ctx, tenant, q.App)
	if err != nil {
		return client.LimitList{}, err
	}
	if q.Name != "" {
		maps.DeleteFunc(a.limits, func(name string, _ *limitState) bool { return name != q.Name })
	}

	list := client.LimitList{At: a.now.UTC(), Limits: []client.LimitStatus{}, Values: []client.LimitUse{}}
	var values []store.Gate
	if q.Value != nil {
		values, err = s.readValue(ctx, a, *q.Value)
	} else {
		values, list.NextAfter, err = s.readPage(ctx, a, from, q)
	}
	if err != nil {
		return client.LimitList{}, err
	}
	list.Truncated = list.NextAfter != ""

	if err := s.readOverrides(ctx, a, a.gatesOf(0)); err != nil {
		return client.LimitList{}, err
	}
	for _, gate := range a.gatesOf(0) {
		tasks := slices.AppendSeq([]string{}, maps.Keys(a.limits[gate.Limit].tasks))
		slices.Sort(tasks)
		list.Limits = append(list.Limits, client.LimitStatus{LimitUse: a.use(gate), Tasks: tasks})
	}
	for _, gate := range values {
		use := a.use(gate)
		use.Value = cmp.Or(q.Value, use.Value)
		list.Values = append(list.Values, use)
	}
	return list, nil
}

// firstGate returns where a page begins. A cursor has its value's hash, a colon and its limit.
func firstGate(q client.LimitQuery) (store.Gate, error) {
	if q.After == "" {
		return store.Gate{Limit: q.Name, Value: math.MinInt64}, nil
	}

	digits, name, _ := strings.Cut(q.After, ":")
	value, err := strconv.ParseUint(digits, 16, 64)
	if err != nil || name == "" || q.Name != "" && name != q.Name || q.Value != nil {
		return store.Gate{}, job.Invalid("after must be the nextAfter of a page with the same parameters")
	}
	return store.Gate{Limit: name, Value: int64(value)}, nil
}

func cursorOf(gate store.Gate) string {
	return strconv.FormatUint(uint64(gate.Value), 16) + ":" + gate.Limit
}

func (s *Service) surveyLimits(ctx context.Context, tenant uuid.UUID, app string) (*appLimits, error) {
	queues, err := s.findApp(ctx, tenant, app)
	if err != nil {
		return nil, err
	}
	found, err := s.survey(ctx, queues, 0)
	if err != nil {
		return nil, err
	}
	if err := s.addRoutes(ctx, found); err != nil {
		return nil, err
	}

	states := slices.Collect(maps.Values(found))
	apps, err := s.findLimitApps(ctx, states)
	if err != nil {
		return nil, err
	}

	a := s.newAppLimits(apps[app], states[0])
	if a.keyErr == nil {
		s.peekValues(ctx, found, a.key)
	}
	a.count(states)
	return a, nil
}

// gatesOf returns the gate of a value for each limit that has an argument, or with 0 each whole limit. They are sorted.
func (a *appLimits) gatesOf(value int64) (gates []store.Gate) {
	for _, name := range slices.Sorted(maps.Keys(a.limits)) {
		if value == 0 || a.limits[name].By != "" {
			gates = append(gates, store.Gate{Limit: name, Value: value})
		}
	}
	return gates
}

// readValue returns the gates of one value, and reads their overrides.
func (s *Service) readValue(ctx context.Context, a *appLimits, text string) ([]store.Gate, error) {
	if a.keyErr != nil {
		return nil, feature.Refuse(http.StatusServiceUnavailable, "encryption_key_missing",
			"the limits of app %s are encrypted: %v; check --encryption-keys-file of every broker",
			a.stored.Name, a.keyErr)
	}

	value := int64(a.key.Hide(argument.HashText([]byte(text))))
	return a.gatesOf(value), s.readOverrides(ctx, a, a.gatesOf(value))
}

// readPage reads overrides, and returns the gates of those for values, and the cursor of the next page or nothing. It
// adds the limits that only those overrides name.
func (s *Service) readPage(
	ctx context.Context, a *appLimits, from store.Gate, q client.LimitQuery,
) (values []store.Gate, next string, _ error) {
	if a.stored == nil {
		return nil, "", nil
	}

	overrides, err := store.ListOverrides(ctx, s.env.DB, a.stored.ID, from, q.Limit+1)
	for i, override := range overrides {
		hasEnded := override.Override == taskinfo.Override{} && a.endOfHold(override).IsZero()
		switch {
		case q.Name != "" && override.Limit != q.Name:
			return values, "", nil
		case i == q.Limit:
			return values, cursorOf(override.Gate), nil
		case hasEnded:
			continue
		}

		a.overrides[override.Gate] = override
		if a.limits[override.Limit] == nil {
			a.limits[override.Limit] = &limitState{}
		}
		if override.Value != 0 {
			values = append(values, override.Gate)
		}
	}
	return values, "", err
}
