CREATE TABLE public.rollcall_leases (
    topology text NOT NULL,
    node text NOT NULL,
    value text NOT NULL,
    ends double precision
);
INSERT INTO public.rollcall_leases VALUES ('web', 'edge~1@10.0.0.7', '{"member":{"node":"edge~1@10.0.0.7","status":"up","id":"start-1"},"ttlMs":30000,"expiresAt":1767225631000,"extendedMs":0,"by":"anyone"}', 1767225631000);
INSERT INTO public.rollcall_leases VALUES ('web', '#clock', '{"since":1767225601000,"lastWriteAt":1767225601000,"extendedMs":0}', NULL);
INSERT INTO public.rollcall_leases VALUES ('web', 'job(1)@batch', '{"member":{"node":"job(1)@batch","status":"up","id":"start-1"},"ttlMs":30000,"expiresAt":1767225631000,"extendedMs":0,"by":"anyone"}', 1767225631000);
INSERT INTO public.rollcall_leases VALUES ('web', 'job:7@batch', '{"member":{"node":"job:7@batch","status":"up","id":"start-1"},"ttlMs":30000,"expiresAt":1767225631000,"extendedMs":0,"by":"anyone"}', 1767225631000);
INSERT INTO public.rollcall_leases VALUES ('web', 'vpn@10.0.0.6:51820', '{"member":{"node":"vpn@10.0.0.6:51820","status":"up","id":"start-1"},"ttlMs":30000,"expiresAt":1767225631000,"extendedMs":0,"by":"anyone"}', 1767225631000);
ALTER TABLE ONLY public.rollcall_leases
    ADD CONSTRAINT rollcall_leases_pkey PRIMARY KEY (topology, node);
