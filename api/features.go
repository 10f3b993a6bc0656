package api

// features returns the routes of the optional parts that are present, by the name of their file in openapi/.
func (s *Server) features() map[string][]*route {
	present := map[string][]*route{}
	if s.parts.Ephemeral != nil {
		present["ephemeral"] = s.ephemeralRoutes()
	}
	return present
}
