package alert

import (
	"context"

	"waggle/feature/tiering"
)

// checkObjects finds the problems of object storage. The subject of each is the name of its finding.
func (j *Job) checkObjects(ctx context.Context, _ Settings, _ *state) (map[string]*observation, error) {
	db := j.service.env.DB
	seen := newObservation()
	observations := map[string]*observation{kindObjects: seen}

	findings, err := tiering.CurrentFindings(ctx, db)
	if err != nil {
		return nil, err
	}
	for _, finding := range findings {
		seen.add(finding.Name, finding)
	}
	return observations, nil
}
