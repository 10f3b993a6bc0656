package cli

import (
	"errors"
	"fmt"
	"os"

	"waggle/feature/connector"
	"waggle/node"
)

// connectorReload makes SIGHUP reload the connectors file at path, until end is called.
func (s *Session) connectorReload(path string) (reload node.ConnectorReload, end func()) {
	reload.Requests, end = s.reloadOnHangup()
	reload.Load = func() (*connector.File, error) { return reloadConnectors(path) }
	return reload, end
}

// reloadConnectors is loadConnectors for a running broker. It also refuses what would remove all connectors by mistake.
func reloadConnectors(path string) (*connector.File, error) {
	info, err := os.Stat(path)
	if err == nil && !info.Mode().IsRegular() {
		return nil, fmt.Errorf("%s is not a regular file, so it cannot be read again; restart the broker", path)
	}

	file, errs := loadConnectors(path)
	if len(errs) > 0 {
		return nil, errors.Join(errs...)
	}

	if file.Outboxes == nil && file.Sources == nil && file.Destinations == nil {
		return nil, fmt.Errorf("%s is empty; to remove all connectors, write `sources: {}` in it", path)
	}
	return file, nil
}
