import jobs
from asgiref.wsgi import WsgiToAsgi
from flask import Flask

wsgi = Flask(__name__)
wsgi.get("/send/<job>")(jobs.send)
asgi = WsgiToAsgi(wsgi)
