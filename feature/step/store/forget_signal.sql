-- ForgetSignal: deletes the signal $3 of app $2 in tenant $1.
delete from waggle.signal where tenant = $1 and app = $2 and name = $3
