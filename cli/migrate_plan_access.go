package cli

import (
	"context"
	"errors"
	"net/http"
	"sync"
	"time"

	"waggle/client"
	"waggle/feature/upgrade"
	"waggle/pg/schema"
)

// accessTimeout bounds each request that finds out how a broker authenticates.
const accessTimeout = 3 * time.Second

// readAccess completes what the plan knows of authentication, from the command's settings and the live brokers.
func (c *migratePlanCmd) readAccess(ctx context.Context, facts *upgrade.Facts, target upgrade.Target) {
	access := &facts.Access
	access.AllowAnonymous = c.OptOuts.AllowAnonymous
	access.PublicMetrics = c.OptOuts.PublicMetrics
	access.StrictQueen = c.StrictQueen

	brokers := facts.OpenBrokers(target)
	if len(brokers) == 0 {
		return
	}
	access.Anonymous = c.findAnonymous(ctx, brokers)

	// What cannot be read from here is left to the plan's warning.
	if c.Token != "" && !c.OptOuts.JWTAllowUncheckedClaims && !c.StrictQueen {
		view, _ := askCluster(ctx, c.URL, c.Token)
		access.UncheckedClaims = view.UncheckedClaims
	}
	if c.Connectors != "" {
		file, errs := loadConnectors(c.Connectors)
		if len(errs) == 0 {
			access.OpenSources = file.UnauthenticatedSources(c.OptOuts.PublicSources)
		}
		for _, err := range errs {
			access.ConnectorErrors = append(access.ConnectorErrors, err.Error())
		}
	}
}

// findAnonymous asks each broker without a credential, at its advertised address or else at --url.
func (c *migratePlanCmd) findAnonymous(ctx context.Context, brokers []schema.Member) map[string]bool {
	anonymous := map[string]bool{}
	var mu sync.Mutex // guards anonymous
	var asking sync.WaitGroup
	for _, broker := range brokers {
		if broker.HTTP == "" {
			continue
		}
		asking.Go(func() {
			view, err := askCluster(ctx, []string{broker.HTTP}, "")
			refusal, isRefused := errors.AsType[*client.Error](err)
			needsCredential := isRefused && refusal.Status == http.StatusUnauthorized
			if err != nil && !needsCredential {
				view, _ = askCluster(ctx, c.URL, "")
			}

			mu.Lock()
			defer mu.Unlock()
			if needsCredential {
				anonymous[broker.Name] = false
			} else if view.Self != "" {
				anonymous[view.Self] = true
			}
		})
	}
	asking.Wait()
	return anonymous
}

func askCluster(ctx context.Context, urls []string, token string) (client.Cluster, error) {
	ctx, cancel := context.WithTimeout(ctx, accessTimeout)
	defer cancel()

	cl, err := client.New(client.Config{URLs: urls, Token: token, Rounds: 1, NoDiscovery: true})
	if err != nil {
		return client.Cluster{}, err
	}
	defer cl.Close()
	return cl.Admin().Cluster(ctx)
}
