package s3

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
)

const (
	// Renewals that do not help are spaced from minRenewalDelay to maxRenewalDelay apart, after one immediate retry.
	minRenewalDelay, maxRenewalDelay = time.Second, 10 * time.Second
	// expiredWait is how long a request waits for a renewal before it tries expired credentials.
	expiredWait = 3 * time.Second
	// deniedRenewalAge is the age from which AccessDenied causes a renewal. A revoked session gets that code.
	deniedRenewalAge = time.Minute
	// undatedRenewalAge is the age at which credentials without an expiry are renewed.
	undatedRenewalAge = 5 * time.Minute
)

var errIssuerSilent = errors.New("the issuer has not responded")

// roleCache holds the credentials of a role, and treats them as the AWS SDKs do:
//
//   - They are renewed early, here after 80% of their lifetime. No request waits for that.
//   - If a renewal fails, they stay in use, even after their expiry. AWS may accept them for longer during an outage of
//     the issuer, and this host's clock may be wrong.
//   - If the store rejects them, they are renewed, and the request is sent once more.
type roleCache struct {
	provider *roleProvider

	mu    sync.Mutex // guards what follows
	value credentials.Value
	// retrieved is the value that the library has.
	retrieved          credentials.Value
	fetchedAt, renewAt time.Time
	// failure is the error of the last renewal.
	failure error
	// No renewal starts before notBefore. delay is the pause after the next one.
	notBefore time.Time
	delay     time.Duration
	// renewing is closed when the running renewal ends, and is nil without one.
	renewing chan struct{}
	cancel   context.CancelFunc
}

// IsExpired implements credentials.Provider. The library calls a provider under a lock, so these methods never wait.
func (c *roleCache) IsExpired() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.retrieved != c.value
}

// Retrieve implements credentials.Provider.
func (c *roleCache) Retrieve() (credentials.Value, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.retrieved = c.value
	return c.value, nil
}

// RetrieveWithCredContext implements credentials.Provider.
func (c *roleCache) RetrieveWithCredContext(*credentials.CredContext) (credentials.Value, error) {
	return c.Retrieve()
}

// do runs a request once there are credentials, and again if they had to be replaced. c is nil for an access key.
func (c *roleCache) do(ctx context.Context, request func() error) error {
	if c == nil {
		return request()
	}
	used, err := c.get(ctx)
	if err != nil {
		return err
	}

	err = request()
	switch response := minio.ToErrorResponse(err); {
	case rejectsCredentials(response):
		awaitRenewal(ctx, c.renewIf(func() bool { return c.value == used }))
		if value, _ := c.current(); value.SessionToken != used.SessionToken || value.AccessKeyID != used.AccessKeyID {
			return request()
		}
	case response.Code == "AccessDenied":
		c.renewIf(func() bool { return time.Since(c.fetchedAt) >= deniedRenewalAge })
	}
	return err
}

// get starts a renewal if one is due, and returns the credentials to use.
func (c *roleCache) get(ctx context.Context) (credentials.Value, error) {
	renewing := c.renewIf(c.isDue)
	value, failure := c.current()
	switch {
	case value.AccessKeyID == "":
		awaitRenewal(ctx, renewing)
	case hasExpired(value) && failure == nil:
		wait := expiredWait
		if deadline, isLimited := ctx.Deadline(); isLimited {
			wait = min(wait, time.Until(deadline)/2)
		}
		limited, cancel := context.WithTimeout(ctx, wait)
		defer cancel()
		awaitRenewal(limited, renewing)
	}

	value, failure = c.current()
	switch {
	case value.AccessKeyID != "":
		return value, nil
	case failure != nil:
		return value, failure
	default:
		return value, &roleError{kind: c.provider.role.Type, cause: errIssuerSilent}
	}
}

// current returns the credentials, and the error of the last renewal.
func (c *roleCache) current() (credentials.Value, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.value, c.failure
}

// isDue needs c.mu.
func (c *roleCache) isDue() bool { return !time.Now().Before(c.renewAt) || hasExpired(c.value) }

// renewIf returns the running renewal, or nil. isNeeded runs under c.mu.
func (c *roleCache) renewIf(isNeeded func() bool) <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.renewing != nil || time.Now().Before(c.notBefore) || !isNeeded() {
		return c.renewing
	}

	// The renewal outlives the request that has started it. The provider has its own timeouts.
	ctx, cancel := context.WithCancel(context.Background())
	c.cancel = cancel
	c.renewing = make(chan struct{})
	go func() {
		defer cancel()
		c.record(c.provider.fetch(ctx))
	}()
	return c.renewing
}

// record ends a renewal.
func (c *roleCache) record(value credentials.Value, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	close(c.renewing)
	c.renewing = nil
	c.failure = err

	now := time.Now()
	wasRoutine := err == nil && c.isDue() && !hasExpired(value)
	if wasRoutine || now.Sub(c.notBefore) > time.Minute {
		c.delay = 0
	}
	c.notBefore = now.Add(c.delay)
	c.delay = min(max(2*c.delay, minRenewalDelay), maxRenewalDelay)

	isWorse := hasExpired(value) && c.value.Expiration.After(now)
	if err != nil || isWorse {
		return
	}
	c.value = value
	c.fetchedAt = now
	c.renewAt = now.Add(undatedRenewalAge)
	if !value.Expiration.IsZero() {
		c.renewAt = now.Add(value.Expiration.Sub(now) / 5 * 4)
	}
}

// stop ends the running renewal. c may be nil.
func (c *roleCache) stop() {
	if c == nil {
		return
	}

	c.mu.Lock()
	renewing, cancel := c.renewing, c.cancel
	c.mu.Unlock()
	if renewing != nil {
		cancel()
		<-renewing
	}
}

// rejectsCredentials reports whether a request may succeed with new credentials of the same role.
func rejectsCredentials(response minio.ErrorResponse) bool {
	switch response.Code {
	case "ExpiredToken", "InvalidToken", "TokenRefreshRequired", "InvalidAccessKeyId":
		return true
	default:
		return false
	}
}

func hasExpired(value credentials.Value) bool {
	return !value.Expiration.IsZero() && !time.Now().Before(value.Expiration)
}

func awaitRenewal(ctx context.Context, renewing <-chan struct{}) {
	if renewing == nil {
		return
	}
	select {
	case <-renewing:
	case <-ctx.Done():
	}
}
