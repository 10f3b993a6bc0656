package connector

import (
	"cmp"
	"context"
	"errors"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"
)

const (
	defaultObjectBytes ByteSize = 16 << 20
	maxObjectBytes     ByteSize = 1 << 30
	// defaultFlushSeconds stays below the lag that raises an alert.
	defaultFlushSeconds = 30
	maxFlushSeconds     = 24 * 60 * 60
	// maxPrefix leaves room for the rest of a name within the 1,024 bytes of S3.
	maxPrefix = 400
)

var (
	validBucket = regexp.MustCompile(`^[a-z0-9][a-z0-9._-]{1,61}[a-z0-9]$`)
	validRegion = regexp.MustCompile(`^[A-Za-z0-9_-]{0,64}$`)
	validFolder = regexp.MustCompile(`^[A-Za-z0-9._=-]+$`)
)

// Archive holds the keys of an s3 destination.
type Archive struct {
	// Bucket must exist.
	Bucket string `yaml:"bucket" need:"s3"`
	// Prefix is the folder that holds the objects. Empty means the top of the bucket.
	Prefix string `yaml:"prefix" for:"s3"`
	// Endpoint is the URL of the store. Empty means Amazon S3.
	Endpoint string `yaml:"endpoint" for:"s3"`
	// Region is required for Amazon S3. With an endpoint, SigningRegion gives the default.
	Region string `yaml:"region" for:"s3"`
	// PathStyle puts the bucket in the path instead of the host name. Nil lets the endpoint decide.
	PathStyle *bool `yaml:"pathStyle" for:"s3"`

	// AccessKeyID and SecretAccessKey are required without a Role.
	AccessKeyID     Secret `yaml:"accessKeyId" for:"s3"`
	SecretAccessKey Secret `yaml:"secretAccessKey" for:"s3"`
	// SessionToken belongs to a temporary access key.
	SessionToken Secret `yaml:"sessionToken" for:"s3"`
	// Role obtains temporary credentials in place of an access key.
	Role *Role `yaml:"role" for:"s3"`

	// ObjectCompression is the format of new objects. Empty means gzip.
	ObjectCompression string `yaml:"compression" for:"s3" enum:"gzip zstd"`
	// ObjectBytes is the largest uncompressed size of an object with several messages. Zero means 16 MiB.
	ObjectBytes ByteSize `yaml:"objectBytes" for:"s3"`
	// FlushSeconds is how long a message waits for others to fill its object. Zero means 30.
	FlushSeconds float64 `yaml:"flushSeconds" for:"s3"`
}

// Role names the one source of an s3 destination's temporary credentials.
type Role struct {
	// Type selects the protocol.
	Type string `yaml:"type" need:"*" enum:"web-identity container instance"`
	// Endpoint is the URL that issues credentials. The defaults are AWS STS and the instance metadata service.
	Endpoint string `yaml:"endpoint"`
	// ARN is the role that a web identity assumes.
	ARN string `yaml:"arn" need:"web-identity"`
	// TokenFile is read for each request, because the platform rotates it.
	TokenFile string `yaml:"tokenFile" for:"web-identity container"`
}

// ObjectSize returns objectBytes or its default.
func (a *Archive) ObjectSize() int64 { return int64(cmp.Or(a.ObjectBytes, defaultObjectBytes)) }

// FlushInterval returns flushSeconds or its default.
func (a *Archive) FlushInterval() time.Duration {
	return time.Duration(cmp.Or(a.FlushSeconds, defaultFlushSeconds) * float64(time.Second))
}

// Object is one file of an archive.
type Object struct {
	// Name is the key within the bucket.
	Name string
	// ContentType is that of the compressed Body.
	ContentType string
	// Body is not used after Put returns.
	Body []byte
	// KeepExisting leaves an object of that name unchanged, if the store can. That counts as success.
	KeepExisting bool
	// IfAbsent is like KeepExisting, but Put returns ErrObjectExists for an object that it has left unchanged.
	IfAbsent bool
}

// ErrObjectExists is the result of an upload with IfAbsent whose name is taken.
var ErrObjectExists = errors.New("the object exists")

// RefusedError is the failure of an upload that certainly stored nothing. After any other failure, the object may
// exist, or appear later.
type RefusedError struct {
	// Err describes the store's response.
	Err error
	// TooLarge says that the reason was the object's size. Err then names no remedy, which depends on the contents.
	TooLarge bool
}

// Error implements error.
func (e *RefusedError) Error() string { return e.Err.Error() }

// Bucket stores the objects of one destination. It is safe for concurrent use.
type Bucket interface {
	// Put returns nil once the store has confirmed the object. An object is stored whole or not at all.
	// Its errors include ErrObjectExists and *RefusedError.
	Put(context.Context, Object) error
	// Close releases the connections.
	Close()
}

func (d *decoder) checkArchive(path string, c *Destination) {
	if c.Type != "s3" {
		return
	}

	d.require(c.Bucket == "" || validBucket.MatchString(c.Bucket) && !strings.Contains(c.Bucket, ".."), path+".bucket",
		"must be a bucket's name, without s3:// or a path: 3 to 63 lower-case letters, digits, dots and dashes")
	d.require(isPrefix(c.Prefix), path+".prefix",
		"must be a path such as archive/orders, of up to 400 letters, digits and the characters . _ = - /")
	d.require(c.Endpoint == "" || isOrigin(c.Endpoint), path+".endpoint",
		"must be http:// or https:// and a host, without a bucket, a path or credentials")
	d.checkSecuredURL(path, c.TLS, "endpoint", c.Endpoint, "http")
	d.require(c.Endpoint != "" || c.Region != "", path+".region",
		"is required for Amazon S3; for another store, set endpoint")
	d.require(validRegion.MatchString(c.Region), path+".region", "must be a region's name, such as eu-west-1")
	if named := c.endpointRegion(); named != "" && named != c.SigningRegion() {
		d.warn(path+".endpoint", "names the region %s, but uploads use the one in region; correct one of them", named)
	}
	d.require(c.ObjectBytes <= maxObjectBytes, path+".objectBytes", "must be at most "+maxObjectBytes.String())
	d.require(c.FlushSeconds <= maxFlushSeconds, path+".flushSeconds", "must be at most 86400")

	d.require(c.Delivery == "" || c.Delivery == "partition", path+".delivery",
		"must be partition, because an object holds a range of one partition")
	d.require(c.MaxAttempts == 0, path+".maxAttempts", "does not apply to s3, which retries without a limit")
	d.require(c.RatePerSecond == 0, path+".ratePerSecond", "does not apply to s3; lower concurrency instead")

	d.checkArchiveCredentials(path, &c.Archive)
}

func (d *decoder) checkArchiveCredentials(path string, a *Archive) {
	role := a.Role
	if role == nil {
		const rule = "is required without role; credentials are never taken from the environment by default"
		d.require(a.AccessKeyID != "" || d.hasFailed(path+".accessKeyId"), path+".accessKeyId", rule)
		d.require(a.SecretAccessKey != "" || d.hasFailed(path+".secretAccessKey"), path+".secretAccessKey", rule)
		return
	}

	path += ".role"
	d.require(a.AccessKeyID == "" && a.SecretAccessKey == "" && a.SessionToken == "", path,
		"cannot be combined with accessKeyId, secretAccessKey or sessionToken")
	d.checkURL(path+".endpoint", role.Endpoint, "http")

	switch role.Type {
	case "web-identity":
		d.require(role.TokenFile != "" || d.hasFailed(path+".tokenFile"), path+".tokenFile", "is required")
	case "container":
		d.require(role.Endpoint != "" || d.hasFailed(path+".endpoint"), path+".endpoint",
			"is required: the URL from which the container gets its credentials")
	case "instance":
		disabled := strings.EqualFold(d.getenv("AWS_EC2_METADATA_DISABLED"), "true")
		d.require(role.Endpoint != "" || !disabled, path+".type",
			"instance needs the metadata service, which AWS_EC2_METADATA_DISABLED turns off")
	}
}

// isPrefix refuses what stores, proxies and file systems would normalize differently.
func isPrefix(prefix string) bool {
	if prefix == "" {
		return true
	}

	folders := strings.Split(strings.TrimSuffix(prefix, "/"), "/")
	return len(prefix) <= maxPrefix && !slices.ContainsFunc(folders, func(folder string) bool {
		return !validFolder.MatchString(folder) || strings.Trim(folder, ".") == ""
	})
}

func isOrigin(text string) bool {
	u, err := url.Parse(text)
	if err != nil || u.Hostname() == "" || u.Scheme != "http" && u.Scheme != "https" {
		return false
	}
	return strings.EqualFold(strings.TrimSuffix(text, "/"), u.Scheme+"://"+u.Host)
}
