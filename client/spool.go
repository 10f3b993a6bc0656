package client

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
)

// SpoolStatus describes the disk spool of one broker.
type SpoolStatus struct {
	// Maintenance is true while all pushes are spooled and replay is paused.
	Maintenance bool `json:"maintenance"`
	// Healthy is false after a write to the spool has failed.
	Healthy         bool  `json:"healthy"`
	PendingMessages int64 `json:"pendingMessages"`
	// FailedMessages counts the messages in kept files that are not in the database.
	FailedMessages int64 `json:"failedMessages"`
	Bytes          int64 `json:"bytes"`
	LimitBytes     int64 `json:"limitBytes"`
	KeptFiles      int64 `json:"keptFiles"`
	KeptBytes      int64 `json:"keptBytes"`
	// Kept lists up to 100 kept files. It is empty in a Cluster.
	Kept []KeptSpoolFile `json:"kept,omitempty"`
}

// KeptSpoolFile is a spool file that could not be replayed completely.
type KeptSpoolFile struct {
	Path           string `json:"path"`
	FailedMessages int64  `json:"failedMessages"`
	Reason         string `json:"reason"`
}

// Spool returns the spool of the broker that responds; use Member to select one. A broker without a spool returns status 501.
func (a *Admin) Spool(ctx context.Context) (status SpoolStatus, err error) {
	_, err = a.client.doJSON(ctx, call{method: http.MethodGet, path: "/api/v1/system/spool"}, &status)
	return status, err
}

// ReplaySpool makes the responding broker retry its kept files in the background. A non-empty clusterID also accepts the files of
// that installation.
func (a *Admin) ReplaySpool(ctx context.Context, clusterID string) (status SpoolStatus, err error) {
	path := "/api/v1/system/spool/replay?clusterId=" + url.QueryEscape(clusterID)
	_, err = a.client.doJSON(ctx, call{method: http.MethodPost, path: path}, &status)
	return status, err
}

// SetPushMaintenance makes all brokers that have a spool buffer every push, or ends that.
func (a *Admin) SetPushMaintenance(ctx context.Context, on bool) error {
	path := "/api/v1/system/maintenance"
	_, err := a.client.do(ctx, call{method: http.MethodPost, path: path, body: fmt.Appendf(nil, `{"enabled":%t}`, on)})
	return err
}

// OrphanedSpool is a spool directory of a stopped broker that no broker has adopted. It may hold acknowledged messages.
type OrphanedSpool struct {
	ID     string `json:"id"`
	Broker string `json:"broker"`
	Path   string `json:"path"`
}

// OrphanedSpools returns up to 100 orphaned spools of the cluster.
func (a *Admin) OrphanedSpools(ctx context.Context) (orphans []OrphanedSpool, err error) {
	_, err = a.client.doJSON(ctx, call{method: http.MethodGet, path: "/api/v1/cluster/orphaned-spools"}, &orphans)
	return orphans, err
}

// ForgetSpool stops the cluster from reporting an orphaned spool. It deletes no file.
func (a *Admin) ForgetSpool(ctx context.Context, id string) error {
	path := "/api/v1/system/spool/forget?id=" + url.QueryEscape(id)
	_, err := a.client.do(ctx, call{method: http.MethodPost, path: path})
	return err
}
