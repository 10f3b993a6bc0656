package s3

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"

	"waggle/feature/connector"
)

const (
	instanceEndpoint = "http://169.254.169.254"
	roleTimeout      = 10 * time.Second
	// maxRoleBytes bounds a token file and a response.
	maxRoleBytes = 64 << 10
)

// roleError is a failure to obtain credentials.
type roleError struct {
	kind  string
	cause error
}

func (e *roleError) Error() string {
	return fmt.Sprintf("get %s credentials: %.300s; check the keys under role, and that a role is attached",
		e.kind, e.cause.Error())
}

// roleProvider asks the one issuer that the file names. The library's own provider would choose an issuer from
// environment variables.
type roleProvider struct {
	role   *connector.Role
	region string
	client *http.Client
}

// credentialsOf returns no cache for an access key.
func credentialsOf(config *connector.Archive, transport *http.Transport) (*credentials.Credentials, *roleCache) {
	if config.Role == nil {
		return credentials.NewStaticV4(
			string(config.AccessKeyID), string(config.SecretAccessKey), string(config.SessionToken),
		), nil
	}

	if config.Role.Type != "web-identity" {
		transport.Proxy = nil // these issuers are local to the host
	}
	client := &http.Client{
		Transport:     transport,
		Timeout:       roleTimeout,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	cache := &roleCache{provider: &roleProvider{role: config.Role, region: config.SigningRegion(), client: client}}
	return credentials.New(cache), cache
}

// fetch asks the issuer for credentials.
func (p *roleProvider) fetch(ctx context.Context) (value credentials.Value, err error) {
	switch p.role.Type {
	case "web-identity":
		value, err = p.fromWebIdentity(ctx)
	case "container":
		value, err = p.fromContainer(ctx)
	default:
		value, err = p.fromInstance(ctx)
	}

	if err == nil && (value.AccessKeyID == "" || value.SecretAccessKey == "") {
		err = errors.New("the response holds no access key")
	}
	if request, ok := errors.AsType[*url.Error](err); ok {
		err = request.Err // a container's URL is a secret
	}
	if err != nil {
		return credentials.Value{}, &roleError{kind: p.role.Type, cause: err}
	}
	return value, nil
}

func (p *roleProvider) fromWebIdentity(ctx context.Context) (credentials.Value, error) {
	token, err := p.readToken()
	if err != nil {
		return credentials.Value{}, err
	}

	sts := &credentials.STSWebIdentity{
		Client:      p.client,
		STSEndpoint: cmp.Or(p.role.Endpoint, "https://sts."+p.region+"."+connector.AWSDomain(p.region)),
		RoleARN:     p.role.ARN,
		GetWebIDTokenExpiry: func() (*credentials.WebIdentityToken, error) {
			return &credentials.WebIdentityToken{Token: token}, nil
		},
	}
	value, err := sts.RetrieveWithCredContext(&credentials.CredContext{Context: ctx})
	if refusal, ok := errors.AsType[credentials.ErrorResponse](err); ok {
		err = fmt.Errorf("STS refused with %.60q", refusal.STSError.Code) // its message may quote the token
	}
	return value, err
}

func (p *roleProvider) fromContainer(ctx context.Context) (credentials.Value, error) {
	header := http.Header{}
	if p.role.TokenFile != "" {
		token, err := p.readToken()
		if err != nil {
			return credentials.Value{}, err
		}
		header.Set("Authorization", token)
	}
	return p.fetchCredentials(ctx, p.role.Endpoint, header)
}

// fromInstance uses version 2 of the instance metadata service.
func (p *roleProvider) fromInstance(ctx context.Context) (credentials.Value, error) {
	base := strings.TrimSuffix(cmp.Or(p.role.Endpoint, instanceEndpoint), "/")
	lifetime := http.Header{"X-Aws-Ec2-Metadata-Token-Ttl-Seconds": {"60"}}
	token, err := p.request(ctx, http.MethodPut, base+"/latest/api/token", lifetime)
	if err != nil {
		return credentials.Value{}, err
	}

	header := http.Header{"X-Aws-Ec2-Metadata-Token": {strings.TrimSpace(string(token))}}
	roles := base + "/latest/meta-data/iam/security-credentials/"
	names, err := p.request(ctx, http.MethodGet, roles, header)
	if err != nil {
		return credentials.Value{}, err
	}

	name, _, _ := strings.Cut(strings.TrimSpace(string(names)), "\n")
	return p.fetchCredentials(ctx, roles+url.PathEscape(name), header)
}

func (p *roleProvider) fetchCredentials(ctx context.Context, address string, header http.Header,
) (credentials.Value, error) {
	body, err := p.request(ctx, http.MethodGet, address, header)
	if err != nil {
		return credentials.Value{}, err
	}

	var issued struct {
		AccessKeyID, SecretAccessKey, Token string
		Expiration                          time.Time
	}
	if json.Unmarshal(body, &issued) != nil {
		return credentials.Value{}, errors.New("the response is not a JSON document of credentials")
	}
	return credentials.Value{
		AccessKeyID: issued.AccessKeyID, SecretAccessKey: issued.SecretAccessKey, SessionToken: issued.Token,
		Expiration: issued.Expiration, SignerType: credentials.SignatureV4,
	}, nil
}

func (p *roleProvider) request(ctx context.Context, method, address string, header http.Header) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, method, address, nil)
	if err != nil {
		return nil, err
	}
	request.Header = header

	response, err := p.client.Do(request)
	if err != nil {
		return nil, err
	}
	defer func() { _ = response.Body.Close() }()

	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("status %d", response.StatusCode)
	}
	return io.ReadAll(io.LimitReader(response.Body, maxRoleBytes))
}

func (p *roleProvider) readToken() (string, error) {
	file, err := os.Open(p.role.TokenFile)
	if failure, ok := errors.AsType[*os.PathError](err); ok {
		return "", fmt.Errorf("open tokenFile: %w", failure.Err) // the path may be a pasted token
	}
	defer func() { _ = file.Close() }()

	token, err := io.ReadAll(io.LimitReader(file, maxRoleBytes))
	return strings.TrimSpace(string(token)), err
}
