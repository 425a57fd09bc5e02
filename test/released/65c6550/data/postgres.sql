CREATE TABLE public.rollcall_leases (
    topology text NOT NULL,
    node text NOT NULL,
    value text NOT NULL,
    ends double precision
);
INSERT INTO public.rollcall_leases VALUES ('web', 'app@10.0.0.9', '{"member":{"node":"app@10.0.0.9","status":"up","id":"first"},"since":1767225560000,"ttlMs":30000,"expiresAt":1767225590000,"extendedMs":0,"by":"jobs"}', 1767225590000);
INSERT INTO public.rollcall_leases VALUES ('web', 'app@10.0.0.1', '{"member":{"node":"app@10.0.0.1","status":"up","id":"start-1","address":{"host":"fd00::1","port":9100},"meta":{"zone":"a","é \"x\"":"ü\n"}},"since":1767225601000,"ttlMs":30000,"expiresAt":1767225631000,"extendedMs":30000,"by":"agents"}', 1767225601000);
INSERT INTO public.rollcall_leases VALUES ('web', 'app@10.0.0.2:4000', '{"member":{"node":"app@10.0.0.2:4000","status":"up","id":"start-2"},"since":1767225602000,"ttlMs":20000,"expiresAt":1767225622000,"extendedMs":30000,"by":"agents"}', 1767225592000);
INSERT INTO public.rollcall_leases VALUES ('web', 'app@10.0.0.3', '{"member":{"node":"app@10.0.0.3","status":"leaving","id":"start-3"},"since":1767225603000,"ttlMs":30000,"expiresAt":1767225663000,"extendedMs":30000,"by":"agents","left":true}', 1767225633000);
INSERT INTO public.rollcall_leases VALUES ('web', '#clock', '{"since":1767225601000,"lastWriteAt":1767225604000,"extendedMs":30000,"endedBy":1767225575000}', NULL);
ALTER TABLE ONLY public.rollcall_leases
    ADD CONSTRAINT rollcall_leases_pkey PRIMARY KEY (topology, node);
