"""Serves the files of the current folder by HTTPS, and appends the body of each POST to the file "webhooks"."""
import http.server
import ssl


class Handler(http.server.SimpleHTTPRequestHandler):
    def do_POST(self):
        with open("webhooks", "ab") as log:
            log.write(self.rfile.read(int(self.headers["Content-Length"])) + b"\n")
        self.send_response(204)
        self.end_headers()


tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
tls.load_cert_chain("site.crt", "site.key")
server = http.server.ThreadingHTTPServer(("", 8444), Handler)
server.socket = tls.wrap_socket(server.socket, server_side=True, do_handshake_on_connect=False)
server.serve_forever()
