package client

import (
	"context"
	"net/http"
	"time"
)

// readyTimeout is long for a broker that only has to look at itself.
const readyTimeout = 3 * time.Second

// Ready asks the first broker of the configuration, once, whether it should get traffic. It costs the broker no look at the
// database. The error of one that should not carries its reason.
func (a *Admin) Ready(ctx context.Context) error {
	path := "/health/ready"
	first := a.client.router.Configured()[0]
	_, err := a.client.try(ctx, first, call{method: http.MethodGet, path: path, timeout: readyTimeout})
	return err
}
