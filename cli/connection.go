package cli

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"waggle/cli/internal/show"
	"waggle/client"
)

// Connection are the flags of every command that talks to a cluster.
type Connection struct {
	URL    []string `name:"url" sep:"," default:"http://127.0.0.1:6632" help:"Broker URLs, comma-separated or repeated. Requests fail over to the next URL."`
	Token  string   `secret:"" help:"Bearer token: an API key or a JWT."`
	Tenant string   `help:"Tenant UUID, for operators and for brokers that run with --tenancy-header."`

	NoDiscovery bool `help:"Use only the given URLs, and not the other brokers of their cluster."`
}

// connect makes the client; bad flags are usage errors.
func (c *Connection) connect() (*client.Client, error) { return c.connectAndTell(nil) }

// connectAndTell makes a client that reports the attempts which it repeats.
func (c *Connection) connectAndTell(failed func(url string, err error)) (*client.Client, error) {
	cl, err := client.New(client.Config{
		URLs: c.URL, NoDiscovery: c.NoDiscovery, Token: c.Token, Tenant: c.Tenant, Failed: failed,
	})
	if err != nil {
		return nil, Fail(ExitUsage, fmt.Errorf("--url: %w", err))
	}
	return cl, nil
}

// words are the flags that lead another command to the same cluster and tenant, where they are not the defaults. They hold
// neither the token nor a password: the place of a password is shown, since without the URL the command would go elsewhere.
func (c *Connection) words(cl *client.Client) []string {
	var words []string
	if urls := cl.URLs(); !slices.Equal(urls, []string{client.DefaultURL}) {
		words = append(words, "--url", show.ShellWord(strings.Join(urls, ",")))
	}
	if c.Tenant != "" {
		words = append(words, "--tenant", show.ShellWord(c.Tenant))
	}
	return words
}

func usageError(format string, args ...any) error {
	return Fail(ExitUsage, fmt.Errorf(format, args...))
}

// checkName refuses what every broker refuses for the whole request, before a file is read for it.
func checkName(what, name string) error {
	if name == "" {
		return usageError("%s must not be empty", what)
	}
	if strings.ContainsFunc(name, func(r rune) bool { return r < 0x20 }) {
		return usageError("%s %q contains a control character", what, name)
	}
	return nil
}

// isStatus tells whether err is a broker's refusal with one of the given codes.
func isStatus(err error, statuses ...int) bool {
	refused, ok := errors.AsType[*client.Error](err)
	return ok && slices.Contains(statuses, refused.Status)
}
