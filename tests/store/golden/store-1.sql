--
-- PostgreSQL database dump
--

\restrict RJlsiGLaJBNj4vjSCP6qdmLSbbJTHoq8jBlVr2aWK8pvCsSIK8pIpcN3eEdscXY

-- Dumped from database version 15.18 (Debian 15.18-0+deb12u1)
-- Dumped by pg_dump version 15.18 (Debian 15.18-0+deb12u1)

SET statement_timeout = 0;
SET lock_timeout = 0;
SET idle_in_transaction_session_timeout = 0;
SET client_encoding = 'UTF8';
SET standard_conforming_strings = on;
SELECT pg_catalog.set_config('search_path', '', false);
SET check_function_bodies = false;
SET xmloption = content;
SET client_min_messages = warning;
SET row_security = off;

SET default_tablespace = '';

SET default_table_access_method = heap;

--
-- Name: coppice_records; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.coppice_records (
    key bytea NOT NULL,
    version bigint NOT NULL,
    value bytea NOT NULL
);


--
-- Name: coppice_stores; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.coppice_stores (
    cluster text NOT NULL,
    format bigint NOT NULL,
    id bytea NOT NULL,
    number bigint NOT NULL
);


--
-- Data for Name: coppice_records; Type: TABLE DATA; Schema: public; Owner: -
--

COPY public.coppice_records (key, version, value) FROM stdin;
\\x73686f702f732f70616765732f686f6d65	1797949993304968	\\x61207374617465
\\x73686f702f732f70616765732f6e6f6e65	1797949993304968	\\x0320657261736564
\\x73686f702f712f686f6f6b732f312f652f3031	1797949993304968	\\x6576656e7473
\.


--
-- Data for Name: coppice_stores; Type: TABLE DATA; Schema: public; Owner: -
--

COPY public.coppice_stores (cluster, format, id, number) FROM stdin;
shop	1	\\xe3301856d39d7e8c6bab35dd93b38fe2	0
\.


--
-- Name: coppice_records coppice_records_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.coppice_records
    ADD CONSTRAINT coppice_records_pkey PRIMARY KEY (key);


--
-- Name: coppice_stores coppice_stores_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.coppice_stores
    ADD CONSTRAINT coppice_stores_pkey PRIMARY KEY (cluster);


--
-- Name: coppice_erased; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX coppice_erased ON public.coppice_records USING btree (version) WHERE (substr(value, 1, 1) = '\x03'::bytea);


--
-- PostgreSQL database dump complete
--

\unrestrict RJlsiGLaJBNj4vjSCP6qdmLSbbJTHoq8jBlVr2aWK8pvCsSIK8pIpcN3eEdscXY

