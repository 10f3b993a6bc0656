package sqs

import (
	"context"
	"errors"
	"net"
	"sync"

	"waggle/api/frontend"
	"waggle/api/sqs/access"
)

// Frontend is the protocol as a node starts it.
type Frontend struct{}

// CheckKeys reports what is wrong with a file of access keys.
func (Frontend) CheckKeys(path string) error { return access.CheckFile(path) }

// Start reads the access keys and serves the protocol on a listener.
func (Frontend) Start(
	host frontend.Host, settings frontend.SQSSettings, listener net.Listener,
) (frontend.Server, error) {
	authenticator, err := access.New(access.Config{
		Verifier:    host.Verifier,
		TenantClaim: host.TenantClaim,
		KeysFile:    settings.KeysFile,
		Logger:      host.Env.Logger,
	})
	if err != nil {
		return nil, err
	}

	server := Start(Config{
		Env:          host.Env,
		Gate:         host.Gate,
		Timers:       host.Timers,
		Region:       settings.Region,
		Advertise:    settings.Advertise,
		TLS:          host.TLS,
		BudgetBytes:  host.BudgetBytes,
		Origins:      settings.Origins,
		Hosts:        settings.Hosts,
		Authenticate: authenticator.Authenticate,
		CheckHeaders: authenticator.CheckHeaders,
	}, listener)

	ctx, cancel := context.WithCancel(context.Background())
	hosted := &hostedServer{Server: server, stopReloading: cancel}
	hosted.reloading.Go(func() { hosted.reloadErr = authenticator.Run(ctx) })
	return hosted, nil
}

// hostedServer is a Server with the goroutine that reloads its access keys.
type hostedServer struct {
	*Server
	stopReloading context.CancelFunc
	reloading     sync.WaitGroup
	reloadErr     error // valid once reloading is done
}

// Shutdown shuts the Server down, and stops reloading.
func (h *hostedServer) Shutdown(ctx context.Context) error {
	err := h.Server.Shutdown(ctx)

	h.stopReloading()
	h.reloading.Wait()
	return errors.Join(err, h.reloadErr)
}
