package dashboard

import (
	"net/http"

	"go.uber.org/zap"

	"waggle/client"
)

// showResult adds a job's result. A large one is loaded only for a download, which then replaces the page.
func (v *visit) showResult(job client.JobRef, status *client.JobStatus) {
	if string(status.Result) != "null" {
		v.section("Result").Code = visible(indented(status.Result))
	}
	if !status.ResultOmitted {
		return
	}

	s := v.section("Result")
	s.Empty = "It exceeds 64 KiB, and is not shown."
	s.Links = []cell{link("Download", v.here("download", "result"))}
	if v.param("download") != "result" {
		return
	}

	if whole, err := v.client.AwaitJobStatus(v.ctx, job, 0); v.ok(err) {
		v.download = whole.Result
	}
}

func (d *dashboard) sendResult(w http.ResponseWriter, result []byte) {
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Content-Disposition", `attachment; filename="result.json"`)
	if _, err := w.Write(result); err != nil {
		d.logger.Debug("result not sent", zap.Error(err))
	}
}
