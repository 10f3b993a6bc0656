-- ResealApp: replaces the stored form of the secret of app $1, and locks its row.
update waggle.limit_app set secret_key = $2, secret = $3 where id = $1
