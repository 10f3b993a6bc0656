package taskinfo

const (
	// TagsHeader holds a job's tags as a JSON object of strings.
	TagsHeader = "waggle-tags"
	// MaxTags limits the tags of a job, and MaxTagBytes the value of its TagsHeader.
	MaxTags, MaxTagBytes = 16, 1024
)
