nova_module(http
  SOURCES head.c html.c http.c lines.c reading.c samples.c stream.c text.c
  MODULES rpc net crypto base
  LIBRARIES Llhttp::Llhttp Jansson::Jansson)
