package api

// authorize refuses a restricted caller, because no route declares a resource.
func (x *exchange) authorize() bool {
	return !x.access.Restricted() || x.forbid("no_permission", "this route needs a role")
}
