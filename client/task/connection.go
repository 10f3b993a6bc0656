package task

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"

	"waggle/client"
	"waggle/internal/domain/taskinfo"
)

// connection is what an app keeps for one client.
type connection struct {
	client *client.Client
	// streams send the plain and delayed jobs.
	streams map[Priority]*client.Stream[[]byte]
	// declarations holds a *declaration for this *App, and for each other one that has had a job in its flows.
	declarations sync.Map
}

func newConnection(c *client.Client, app string) *connection {
	conn := &connection{client: c, streams: map[Priority]*client.Stream[[]byte]{}}
	for _, priority := range taskinfo.Priorities {
		conn.streams[Priority(priority)] = client.NewStreamWithCodec(c, taskinfo.Queue(app, priority), encodedJSON{})
	}
	return conn
}

func (c *connection) declarationOf(app *App) *declaration {
	d, found := c.declarations.Load(app)
	if !found {
		d, _ = c.declarations.LoadOrStore(app, &declaration{app: app, client: c.client, partitioner: newPartitioner()})
	}
	return d.(*declaration)
}

// clientFromEnvironment reads the variables of the command line.
func clientFromEnvironment() (*client.Client, error) {
	config := client.Config{Token: os.Getenv("WAGGLE_TOKEN"), Tenant: os.Getenv("WAGGLE_TENANT")}
	config.NoDiscovery, _ = strconv.ParseBool(os.Getenv("WAGGLE_NO_DISCOVERY")) // unset is false
	if urls := os.Getenv("WAGGLE_URL"); urls != "" {
		config.URLs = strings.Split(urls, ",")
	}

	if file := os.Getenv("WAGGLE_TOKEN_FILE"); file != "" && config.Token == "" {
		token, err := readToken(file)
		if err != nil {
			return nil, err
		}
		config.Token = token
		config.RefreshToken = func(context.Context) (string, error) { return readToken(file) }
	}

	c, err := client.New(config)
	if err != nil {
		return nil, fmt.Errorf("read WAGGLE_URL: %w", err)
	}
	return c, nil
}

func readToken(file string) (string, error) {
	content, err := os.ReadFile(file)
	if err != nil {
		return "", fmt.Errorf("read WAGGLE_TOKEN_FILE: %w", err)
	}
	return strings.TrimSpace(string(content)), nil
}
