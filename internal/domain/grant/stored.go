package grant

import "context"

// RequireStored is Require for the queue of a stored object, which the request has not named. The refusal names that
// queue only to a caller who may inspect it.
func RequireStored(ctx context.Context, need Need) error {
	set := From(ctx)
	if set.Allows(need) {
		return nil
	}
	if !set.Allows(ToInspect(need.name)) {
		need.name = "QUEUE"
	}
	return &MissingError{Grant: need.String()}
}
