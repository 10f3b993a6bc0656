package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"time"

	"go.uber.org/zap"

	"waggle/api"
	"waggle/fault"
	pgcluster "waggle/pg/cluster"
)

// forwardTimeout bounds a call from this broker to the one that leads.
const forwardTimeout = 5 * time.Second

// The paths at which a broker passes a request on to the leader.
const (
	stepDownPath = "/api/v1/system/cluster/leader/step-down"
	jobPath      = "/api/v1/system/cluster/leader/jobs/"
)

// Jobs implements api.LeaderControl.
func (c *cluster) Jobs() []api.Job {
	rows := (*Node)(c).jobStates()
	jobs := make([]api.Job, len(rows))
	for i, row := range rows {
		jobs[i] = api.Job{
			Name: row.Name, Enabled: row.Enabled, NextDue: row.NextDue, LastStart: orZero(row.LastStart), LastSuccess: orZero(row.LastSuccess),
			LastFailure: orZero(row.LastFailure), LastError: row.LastError, LastRows: row.LastRows, RowsDone: row.RowsDone, MinBuild: row.MinBuild,
		}
	}
	return jobs
}

func orZero(t *time.Time) time.Time {
	if t == nil {
		return time.Time{}
	}
	return *t
}

// SwitchJob implements api.LeaderControl. The leader finds out when it next looks at the job: before its next run.
func (c *cluster) SwitchJob(ctx context.Context, name string, on bool) error {
	err := pgcluster.SwitchJob(ctx, c.db, name, on)
	if errors.Is(err, pgcluster.ErrNoJob) {
		return api.ErrNoJob
	}
	if err == nil {
		c.logger.Info("leader job enabled or disabled", zap.String("job", name), zap.Bool("enabled", on))
		c.runner.Hurry(name)
	}
	return err
}

// RunJob implements api.LeaderControl. The request is stored, so it is no loss when the leader cannot be told: it looks
// again within a minute.
func (c *cluster) RunJob(ctx context.Context, name string, caller api.Caller) error {
	on, err := pgcluster.HurryJob(ctx, c.db, name)
	switch {
	case errors.Is(err, pgcluster.ErrNoJob):
		return api.ErrNoJob
	case err != nil:
		return err
	case !on:
		return api.ErrJobOff
	}
	c.runner.Hurry(name)
	if c.elector.Status().IsLeader || caller.Forwarded {
		return nil
	}
	if _, err := c.forward(ctx, jobPath+url.PathEscape(name)+"/run", caller); err != nil {
		c.logger.Info("could not notify the leader of a change to its jobs", zap.String("job", name), zap.Error(err))
	}
	return nil
}

// StepDown implements api.LeaderControl.
func (c *cluster) StepDown(ctx context.Context, caller api.Caller) (string, error) {
	if c.elector.Status().IsLeader {
		c.logger.Info("asked to step down")
		return c.config.Name, c.elector.Resign(ctx)
	}
	if caller.Forwarded {
		return "", api.ErrLeaderMoved
	}
	body, err := c.forward(ctx, stepDownPath, caller)
	if err != nil {
		return "", err
	}
	var answer struct{ SteppedDown string }
	if err := json.Unmarshal(body, &answer); err != nil {
		return "", fmt.Errorf("decode leader response: %w", err)
	}
	return answer.SteppedDown, nil
}

// forward passes a call on to the broker that leads, on behalf of its caller.
func (c *cluster) forward(ctx context.Context, path string, caller api.Caller) ([]byte, error) {
	leader := (*Node)(c).currentLeader()
	if leader == nil {
		return nil, api.ErrNoLeader
	}
	brokers, err := (*Node)(c).trustedBrokers(ctx)
	if err != nil {
		return nil, err
	}
	for _, b := range brokers {
		if b.StartID == leader.StartID {
			if b.HTTP == "" {
				return nil, fault.Cause{Reason: fault.Internal, Detail: "the leader is an embedded broker without a port; send the request through its application"}
			}
			return c.post(ctx, b.HTTP+path, caller)
		}
	}
	return nil, api.ErrNoLeader
}

func (c *cluster) post(ctx context.Context, address string, caller api.Caller) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, forwardTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, address, http.NoBody)
	if err != nil {
		return nil, fmt.Errorf("build request to leader: %w", err)
	}
	// Such calls are seldom: no connection is kept.
	transport := &http.Transport{DisableKeepAlives: true}
	if c.certificate != nil {
		if caller.Authorization != "" && request.URL.Scheme != "https" {
			return nil, fmt.Errorf("the leader at %s does not use TLS yet, so forwarding would send the token unencrypted; send the request to the leader directly", address)
		}
		transport.TLSClientConfig = c.certificate.forPeer(request.URL.Hostname())
	}
	request.Header.Set(api.ForwardedHeader, "1")
	if caller.Authorization != "" {
		request.Header.Set("Authorization", caller.Authorization)
	}
	response, err := (&http.Client{Transport: c.peers.Transport(transport)}).Do(request)
	if err != nil {
		return nil, fmt.Errorf("forward request to leader: %w", err)
	}
	defer response.Body.Close()
	body, err := io.ReadAll(io.LimitReader(response.Body, 64<<10))
	switch {
	case err != nil:
		return nil, fmt.Errorf("read leader response: %w", err)
	case response.StatusCode == http.StatusConflict:
		return nil, api.ErrLeaderMoved
	case response.StatusCode != http.StatusOK:
		return nil, fmt.Errorf("the leader at %s returned status %d: %.200s", address, response.StatusCode, body)
	}
	return body, nil
}
