package node

import (
	"context"
	"errors"
	"net"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"go.uber.org/zap"

	"waggle/api/frontend"
	"waggle/internal/lib/browser"
	"waggle/internal/lib/secreturl"
)

// SQSConfig configures the SQS listener. Only `waggle serve` can supply the protocol.
type SQSConfig struct {
	// Listen is the address of the listener; empty for none.
	Listen string
	// Advertise is the base of queue URLs. The default is the scheme and host of each request.
	Advertise string
	// Region appears in ARNs.
	Region string
	// KeysFile is the path of a file with access keys; empty for none. It needs authentication to be on.
	KeysFile string
	// Protocol serves the listener.
	Protocol frontend.SQS
}

// regionPattern keeps colons, which separate the parts of an ARN, out of a region.
var regionPattern = regexp.MustCompile(`^[a-z0-9][a-z0-9-]{0,62}$`)

func (c *Config) checkSQS(refuse func(string, any, string)) {
	sqs := c.SQS
	if sqs.Listen == "" {
		if sqs.Advertise != "" {
			refuse("sqs-advertise", secreturl.Show(sqs.Advertise), "requires --sqs-listen")
		}
		if sqs.KeysFile != "" {
			refuse("sqs-keys-file", sqs.KeysFile, "requires --sqs-listen")
		}
		return
	}

	if sqs.Protocol == nil || c.Listen == "" {
		refuse("sqs-listen", sqs.Listen, "is available only in `waggle serve`")
		return
	}
	if err := checkListen(sqs.Listen); err != nil {
		refuse("sqs-listen", sqs.Listen, err.Error())
	}
	if c.Tenancy && c.JWT.TenantClaim == "" {
		refuse("sqs-listen", sqs.Listen, "SQS clients cannot send the header of --tenancy-header; "+
			"set --jwt-enabled and --jwt-tenant-claim so that access keys and tokens select the tenant")
	}

	if !regionPattern.MatchString(sqs.Region) {
		refuse("sqs-region", sqs.Region, "must be up to 63 lower-case letters, digits and hyphens, such as us-east-1")
	}
	if err := checkBaseURL(sqs.Advertise); err != nil {
		refuse("sqs-advertise", secreturl.Show(sqs.Advertise), err.Error())
	}
	if err := c.checkSQSKeys(); err != nil {
		refuse("sqs-keys-file", sqs.KeysFile, err.Error())
	}
}

func (c *Config) checkSQSKeys() error {
	if c.SQS.KeysFile == "" {
		return nil
	}
	if !c.authenticates() {
		return errors.New("requires --jwt-enabled or --api-keys, without which all credentials are accepted")
	}
	return c.SQS.Protocol.CheckKeys(c.SQS.KeysFile)
}

// checkBaseURL accepts an empty string, or a URL to which a client could send requests.
func checkBaseURL(base string) error {
	if base == "" {
		return nil
	}

	parsed, err := url.Parse(base)
	if err != nil || parsed.Scheme != "http" && parsed.Scheme != "https" || parsed.Host == "" {
		return errors.New("must be an http or https URL, such as https://sqs.example.com")
	}
	if parsed.User != nil || strings.ContainsAny(base, "?#") {
		return errors.New("must not have credentials, a query or a fragment")
	}
	// Some clients take the account and the queue from the first two segments of a queue URL.
	if strings.Trim(parsed.Path, "/") != "" {
		return errors.New("must not have a path")
	}

	port := parsed.Port()
	if port == "" {
		port = "80"
	}
	return checkAdvertised(net.JoinHostPort(parsed.Hostname(), port))
}

// sqsProtocol is the node's side of the SQS listener.
type sqsProtocol struct {
	node     *Node
	logger   *zap.Logger
	settings frontend.SQSSettings
}

func (n *Node) sqsListener() (*frontendListener, error) {
	config := n.config.SQS
	origins, err := browser.ParseOrigins(n.config.AllowedOrigins)
	if err != nil {
		return nil, err
	}
	hosts, err := browser.ParseHosts(n.sqsHosts())
	if err != nil {
		return nil, err
	}

	protocol := &sqsProtocol{node: n, logger: n.logger.Named("sqs"), settings: frontend.SQSSettings{
		Advertise: strings.TrimRight(config.Advertise, "/"),
		Region:    config.Region,
		KeysFile:  config.KeysFile,
		Origins:   origins,
		Hosts:     hosts,
	}}
	return &frontendListener{node: n, protocol: protocol, name: "sqs", address: config.Listen}, nil
}

// sqsHosts adds the host of queue URLs to a configured list, because clients send requests to it.
func (n *Node) sqsHosts() []string {
	hosts := n.allowedHosts()
	advertised, err := url.Parse(n.config.SQS.Advertise)
	if err != nil || !n.config.hosts.Restricted() {
		return hosts
	}
	return append(slices.Clone(hosts), advertised.Hostname())
}

func (s *sqsProtocol) serve(_ context.Context, listener net.Listener) (frontend.Server, error) {
	n := s.node
	server, err := n.config.SQS.Protocol.Start(n.frontendHost(s.logger), s.settings, listener)
	if err != nil {
		return nil, &ConfigError{Flag: "sqs-keys-file", Value: s.settings.KeysFile, Cause: err.Error()}
	}

	s.logger.Info("sqs listener open", zap.Stringer("listen", listener.Addr()),
		zap.String("advertise", s.settings.Advertise), zap.String("region", s.settings.Region))
	if n.verifier == nil && !isLoopback(listener.Addr()) {
		s.logger.Warn("authentication is off: SQS clients have full access; --jwt-enabled turns it on",
			zap.String("code", "WG0041"), zap.Stringer("sqs", listener.Addr()))
	}
	return server, nil
}

// run has nothing to do, because SQS clients are never sent to other brokers.
func (s *sqsProtocol) run(context.Context) error { return nil }
