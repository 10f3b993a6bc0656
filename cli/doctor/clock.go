package doctor

import (
	"context"

	"waggle/internal/domain/health"
	"waggle/pg"
)

func readClockStep(ctx context.Context, e *pg.Examination) (step health.ClockStep, err error) {
	step.Size, step.Ago, err = e.ClockStep(ctx)
	return step, err
}

// clockSteps names a recent step of the database's clock.
func clockSteps(f *Facts) []Finding {
	if f.Database == nil {
		return nil
	}
	step := f.Database.clockStep.Check()
	if step == nil {
		return nil
	}
	return []Finding{found("clock-step", "%s", step.Summary)}
}
