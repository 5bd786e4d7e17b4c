/*M!999999\- enable the sandbox mode */ 
-- MariaDB dump 10.19  Distrib 10.11.19-MariaDB, for debian-linux-gnu (x86_64)
--
-- Host: 127.0.0.1    Database: shop
-- ------------------------------------------------------
-- Server version	10.11.19-MariaDB-0+deb12u1

/*!40101 SET @OLD_CHARACTER_SET_CLIENT=@@CHARACTER_SET_CLIENT */;
/*!40101 SET @OLD_CHARACTER_SET_RESULTS=@@CHARACTER_SET_RESULTS */;
/*!40101 SET @OLD_COLLATION_CONNECTION=@@COLLATION_CONNECTION */;
/*!40101 SET NAMES utf8mb4 */;
/*!40103 SET @OLD_TIME_ZONE=@@TIME_ZONE */;
/*!40103 SET TIME_ZONE='+00:00' */;
/*!40014 SET @OLD_UNIQUE_CHECKS=@@UNIQUE_CHECKS, UNIQUE_CHECKS=0 */;
/*!40014 SET @OLD_FOREIGN_KEY_CHECKS=@@FOREIGN_KEY_CHECKS, FOREIGN_KEY_CHECKS=0 */;
/*!40101 SET @OLD_SQL_MODE=@@SQL_MODE, SQL_MODE='NO_AUTO_VALUE_ON_ZERO' */;
/*!40111 SET @OLD_SQL_NOTES=@@SQL_NOTES, SQL_NOTES=0 */;

--
-- Table structure for table `Customer`
--

DROP TABLE IF EXISTS `Customer`;
/*!40101 SET @saved_cs_client     = @@character_set_client */;
/*!40101 SET character_set_client = utf8mb4 */;
CREATE TABLE `Customer` (
  `CustomerId` bigint(20) unsigned NOT NULL AUTO_INCREMENT,
  `Email` varchar(120) NOT NULL COMMENT 'Compared without case',
  `FirstName` varchar(40) NOT NULL,
  `LastName` varchar(40) NOT NULL,
  `FullName` varchar(81) GENERATED ALWAYS AS (concat(`FirstName`,' ',`LastName`)) VIRTUAL,
  `born` date DEFAULT NULL,
  `is_active` tinyint(1) NOT NULL DEFAULT 1,
  `tier` enum('basic','silver','gold','it''s, special') NOT NULL DEFAULT 'basic',
  `created_at` timestamp NOT NULL DEFAULT current_timestamp(),
  `updated_at` datetime(6) NOT NULL DEFAULT current_timestamp(6) ON UPDATE current_timestamp(6),
  PRIMARY KEY (`CustomerId`),
  UNIQUE KEY `email` (`Email`),
  KEY `name` (`LastName`,`FirstName`) COMMENT 'For the search form'
) ENGINE=InnoDB AUTO_INCREMENT=1008 DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_general_ci COMMENT='People who buy';
/*!40101 SET character_set_client = @saved_cs_client */;

--
-- Dumping data for table `Customer`
--

LOCK TABLES `Customer` WRITE;
/*!40000 ALTER TABLE `Customer` DISABLE KEYS */;
INSERT INTO `Customer` VALUES
(1000,'8390 \\. back\\slash','2884 100% it\'s a \"b\"','7712 \\N','2884 100% it\'s a \"b\" 7712 \\N','2021-03-25',0,'basic','2021-01-26 13:40:23','2021-06-23 11:33:44.125000'),
(1001,'6379 日本語 Größe 日本語 \\.','3947 semi;colon café cr\r\nlf -- no','2790 dowel','3947 semi;colon café cr\r\nlf -- no 2790 dowel','2020-01-18',1,'basic','2021-04-22 11:01:29','2020-07-04 12:14:06.125000'),
(1002,'1810 Cable','9801 café café tab	here (1,2),(','6395 /* no */ brass','9801 café café tab	here (1,2),( 6395 /* no */ brass',NULL,0,'basic','2019-06-27 03:16:22','2022-02-06 09:03:10.125000'),
(1003,'7312 Anvil brass cr\r\nlf','4575 Cable (1,2),( 100% €','1849 -- no','4575 Cable (1,2),( 100% € 1849 -- no','2019-02-02',0,'it\'s, special','2021-06-26 06:35:50','2020-04-17 22:10:39.125000'),
(1004,'630 Cable','5183 Anvil \\N it\'s brass','843 it\'s cr\r\nlf /* no */ €','5183 Anvil \\N it\'s brass 843 it\'s cr\r\nlf /* no */ €',NULL,1,'gold','2021-07-07 15:57:12','2021-09-01 14:58:15.125000'),
(1005,'6511 \\N € \\N','4934 -- no a \"b\" 🙂 €','1410 tab	here','4934 -- no a \"b\" 🙂 € 1410 tab	here',NULL,0,'silver','2021-02-22 15:19:53','2020-10-26 02:39:25.125000'),
(1006,'4310 back\\slash -- no (1,2),(','5644 brass Anvil (1,2),(','7306 € cr\r\nlf','5644 brass Anvil (1,2),( 7306 € cr\r\nlf','2021-05-15',1,'it\'s, special','2019-09-23 04:41:10','2021-06-05 09:32:29.125000'),
(1007,'5193 cr\r\nlf two\nlines','1696 two\nlines','603 a \"b\" it\'s','1696 two\nlines 603 a \"b\" it\'s','2019-06-25',0,'basic','2021-09-10 01:18:14','2020-10-18 02:56:01.125000');
/*!40000 ALTER TABLE `Customer` ENABLE KEYS */;
UNLOCK TABLES;

--
-- Temporary table structure for view `active_customer`
--

DROP TABLE IF EXISTS `active_customer`;
/*!50001 DROP VIEW IF EXISTS `active_customer`*/;
SET @saved_cs_client     = @@character_set_client;
SET character_set_client = utf8mb4;
/*!50001 CREATE VIEW `active_customer` AS SELECT
 NULL AS `CustomerId`,
 NULL AS `Email`,
 NULL AS `label`,
 NULL AS `bytes`,
 NULL AS `letters` */;
SET character_set_client = @saved_cs_client;

--
-- Table structure for table `address`
--

DROP TABLE IF EXISTS `address`;
/*!40101 SET @saved_cs_client     = @@character_set_client */;
/*!40101 SET character_set_client = utf8mb4 */;
CREATE TABLE `address` (
  `id` int(10) unsigned NOT NULL AUTO_INCREMENT,
  `customer_id` bigint(20) unsigned NOT NULL,
  `country` char(2) NOT NULL,
  `street` varchar(200) NOT NULL,
  `postcode` int(5) unsigned zerofill DEFAULT NULL,
  `latitude` double DEFAULT NULL,
  `longitude` float DEFAULT NULL,
  PRIMARY KEY (`id`),
  KEY `name` (`street`(20)),
  KEY `address_of` (`customer_id`),
  KEY `country` (`country`),
  CONSTRAINT `address_ibfk_1` FOREIGN KEY (`country`) REFERENCES `country` (`code`),
  CONSTRAINT `address_of` FOREIGN KEY (`customer_id`) REFERENCES `Customer` (`CustomerId`) ON DELETE CASCADE
) ENGINE=InnoDB AUTO_INCREMENT=9 DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_general_ci;
/*!40101 SET character_set_client = @saved_cs_client */;

--
-- Dumping data for table `address`
--

LOCK TABLES `address` WRITE;
/*!40000 ALTER TABLE `address` DISABLE KEYS */;
INSERT INTO `address` VALUES
(1,1000,'er','7293 (1,2),( -- no /* no */ /* no */',NULL,55.264022156946254,-132.75),
(2,1004,'gp','1986 (1,2),( brass café',4294967295,55.99522771699728,98.5),
(3,1007,'ef','1233 semi;colon',00027,86.55554475909133,-64.5),
(4,1005,'gp','3821 Anvil',00000,72.02017135824744,124.5),
(5,1007,'ay','6984 a \"b\" 🙂',NULL,-7.201083491942299,-137.5),
(6,1000,'ts','3235 two\nlines -- no Cable',NULL,-40.58275058069205,-127.75),
(7,1007,'oh','711 dowel -- no €',00070,-18.110198516661427,-51.25),
(8,1007,'pz','3924 \Z',00096,25.749105750383407,137.75);
/*!40000 ALTER TABLE `address` ENABLE KEYS */;
UNLOCK TABLES;

--
-- Temporary table structure for view `best_customer`
--

DROP TABLE IF EXISTS `best_customer`;
/*!50001 DROP VIEW IF EXISTS `best_customer`*/;
SET @saved_cs_client     = @@character_set_client;
SET character_set_client = utf8mb4;
/*!50001 CREATE VIEW `best_customer` AS SELECT
 NULL AS `CustomerId`,
 NULL AS `FullName`,
 NULL AS `spent`,
 NULL AS `active` */;
SET character_set_client = @saved_cs_client;

--
-- Table structure for table `carrier`
--

DROP TABLE IF EXISTS `carrier`;
/*!40101 SET @saved_cs_client     = @@character_set_client */;
/*!40101 SET character_set_client = utf8mb4 */;
CREATE TABLE `carrier` (
  `id` int(11) NOT NULL AUTO_INCREMENT,
  `name` varchar(40) NOT NULL DEFAULT 'unknown; ask',
  `größe` int(11) DEFAULT NULL COMMENT 'Größtes Paket in cm',
  PRIMARY KEY (`id`)
) ENGINE=InnoDB AUTO_INCREMENT=9 DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_general_ci;
/*!40101 SET character_set_client = @saved_cs_client */;

--
-- Dumping data for table `carrier`
--

LOCK TABLES `carrier` WRITE;
/*!40000 ALTER TABLE `carrier` DISABLE KEYS */;
INSERT INTO `carrier` VALUES
(1,'9298 🙂',0),
(2,'7429 cr\r\nlf',27),
(3,'6659 \\. it\'s /* no */',55),
(4,'9297 cr\r\nlf \\. Cable café',0),
(5,'9178 Cable',2147483647),
(6,'3111 NULL',NULL),
(7,'4823 cr\r\nlf 🙂 Cable',NULL),
(8,'1676 Cable',22);
/*!40000 ALTER TABLE `carrier` ENABLE KEYS */;
UNLOCK TABLES;

--
-- Table structure for table `category`
--

DROP TABLE IF EXISTS `category`;
/*!40101 SET @saved_cs_client     = @@character_set_client */;
/*!40101 SET character_set_client = utf8mb4 */;
CREATE TABLE `category` (
  `id` smallint(5) unsigned NOT NULL AUTO_INCREMENT,
  `parent_id` smallint(5) unsigned DEFAULT NULL,
  `name` varchar(50) NOT NULL,
  PRIMARY KEY (`id`),
  KEY `name` (`name`),
  KEY `parent_id` (`parent_id`),
  CONSTRAINT `category_ibfk_1` FOREIGN KEY (`parent_id`) REFERENCES `category` (`id`) ON DELETE SET NULL
) ENGINE=InnoDB AUTO_INCREMENT=9 DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_general_ci;
/*!40101 SET character_set_client = @saved_cs_client */;

--
-- Dumping data for table `category`
--

LOCK TABLES `category` WRITE;
/*!40000 ALTER TABLE `category` DISABLE KEYS */;
INSERT INTO `category` VALUES
(1,NULL,'6537 \\N Anvil 日本語 €'),
(2,NULL,'9442 100% (1,2),( brass'),
(3,NULL,'6734 日本語'),
(4,1,'8615 \\N'),
(5,2,'6009 \\.'),
(6,2,'6536 Cable'),
(7,NULL,'899 dowel it\'s'),
(8,7,'7965 €');
/*!40000 ALTER TABLE `category` ENABLE KEYS */;
UNLOCK TABLES;

--
-- Table structure for table `country`
--

DROP TABLE IF EXISTS `country`;
/*!40101 SET @saved_cs_client     = @@character_set_client */;
/*!40101 SET character_set_client = utf8mb4 */;
CREATE TABLE `country` (
  `code` char(2) NOT NULL COMMENT 'ISO 3166',
  `name` varchar(60) NOT NULL,
  `in_union` tinyint(1) NOT NULL DEFAULT 0,
  PRIMARY KEY (`code`),
  UNIQUE KEY `name` (`name`)
) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_general_ci COMMENT='Where we deliver; it''s not "everywhere"';
/*!40101 SET character_set_client = @saved_cs_client */;

--
-- Dumping data for table `country`
--

LOCK TABLES `country` WRITE;
/*!40000 ALTER TABLE `country` DISABLE KEYS */;
INSERT INTO `country` VALUES
('ay','6826 Anvil /* no */',1),
('ef','5784 \\N NULL it\'s \\.',1),
('er','8558 € 100%',1),
('gp','1432 café 100% \\N Cable',1),
('oh','8965 \\N 🙂 -- no',0),
('pz','7210 \\N two\nlines',1),
('ts','9803 café semi;colon semi;colon',1),
('zl','5789 -- no tab	here',1);
/*!40000 ALTER TABLE `country` ENABLE KEYS */;
UNLOCK TABLES;

--
-- Table structure for table `coupon`
--

DROP TABLE IF EXISTS `coupon`;
/*!40101 SET @saved_cs_client     = @@character_set_client */;
/*!40101 SET character_set_client = utf8mb4 */;
CREATE TABLE `coupon` (
  `code` varchar(16) NOT NULL,
  `percent` tinyint(4) NOT NULL,
  `valid_from` datetime NOT NULL,
  `valid_until` datetime DEFAULT NULL,
  PRIMARY KEY (`code`),
  CONSTRAINT `percent_range` CHECK (`percent` between 0 and 127)
) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_general_ci;
/*!40101 SET character_set_client = @saved_cs_client */;

--
-- Dumping data for table `coupon`
--

LOCK TABLES `coupon` WRITE;
/*!40000 ALTER TABLE `coupon` DISABLE KEYS */;
INSERT INTO `coupon` VALUES
('1646 it\'s two\nli',14,'2019-12-21 23:56:17','2019-05-28 12:15:06'),
('2759 cr\r\nlf /* n',63,'2020-11-02 05:25:50','2021-09-09 21:48:51'),
('2840 (1,2),(',81,'2021-08-15 18:33:15','2022-01-30 05:27:45'),
('3685 Anvil',87,'2021-11-21 04:36:41','2019-01-01 19:41:40'),
('5218 NULL',29,'2021-10-09 23:32:28','2019-05-02 23:09:56'),
('597 back\\slash A',69,'2021-09-13 08:34:56','2020-04-11 18:07:47'),
('8728 Anvil semi;',32,'2021-07-13 13:28:48','2020-05-03 14:13:46'),
('9114 two\nlines',43,'2021-08-21 08:58:16',NULL);
/*!40000 ALTER TABLE `coupon` ENABLE KEYS */;
UNLOCK TABLES;

--
-- Table structure for table `currency`
--

DROP TABLE IF EXISTS `currency`;
/*!40101 SET @saved_cs_client     = @@character_set_client */;
/*!40101 SET character_set_client = utf8mb4 */;
CREATE TABLE `currency` (
  `code` char(3) CHARACTER SET ascii COLLATE ascii_bin NOT NULL,
  `digits` tinyint(3) unsigned NOT NULL DEFAULT 2,
  `symbol` varchar(8) DEFAULT NULL,
  PRIMARY KEY (`code`)
) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_general_ci;
/*!40101 SET character_set_client = @saved_cs_client */;

--
-- Dumping data for table `currency`
--

LOCK TABLES `currency` WRITE;
/*!40000 ALTER TABLE `currency` DISABLE KEYS */;
INSERT INTO `currency` VALUES
('bez',255,'7266 Cab'),
('der',255,'3497 \\N'),
('jcv',51,NULL),
('nep',0,'9794 € a'),
('nij',42,'8612 it\''),
('sie',10,'4246 (1,'),
('wdw',76,'1779 two'),
('xke',31,'9255 (1,');
/*!40000 ALTER TABLE `currency` ENABLE KEYS */;
UNLOCK TABLES;

--
-- Temporary table structure for view `delivery`
--

DROP TABLE IF EXISTS `delivery`;
/*!50001 DROP VIEW IF EXISTS `delivery`*/;
SET @saved_cs_client     = @@character_set_client;
SET character_set_client = utf8mb4;
/*!50001 CREATE VIEW `delivery` AS SELECT
 NULL AS `id`,
 NULL AS `days`,
 NULL AS `waited`,
 NULL AS `due`,
 NULL AS `latest`,
 NULL AS `state` */;
SET character_set_client = @saved_cs_client;

--
-- Table structure for table `employee`
--

DROP TABLE IF EXISTS `employee`;
/*!40101 SET @saved_cs_client     = @@character_set_client */;
/*!40101 SET character_set_client = utf8mb4 */;
CREATE TABLE `employee` (
  `id` int(11) NOT NULL AUTO_INCREMENT,
  `manager_id` int(11) DEFAULT NULL,
  `user` varchar(30) NOT NULL,
  `hired` date NOT NULL,
  PRIMARY KEY (`id`),
  UNIQUE KEY `user` (`user`),
  KEY `manager_id` (`manager_id`),
  CONSTRAINT `employee_ibfk_1` FOREIGN KEY (`manager_id`) REFERENCES `employee` (`id`)
) ENGINE=InnoDB AUTO_INCREMENT=9 DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_general_ci;
/*!40101 SET character_set_client = @saved_cs_client */;

--
-- Dumping data for table `employee`
--

LOCK TABLES `employee` WRITE;
/*!40000 ALTER TABLE `employee` DISABLE KEYS */;
INSERT INTO `employee` VALUES
(1,NULL,'2198 brass -- no','2019-03-13'),
(2,NULL,'7487 \\.','2022-01-09'),
(3,NULL,'9420 cr\r\nlf cr\r\nlf','2020-03-25'),
(4,1,'5585 (1,2),( /* no */ (1,2),(','2019-04-25'),
(5,3,'4944 -- no Cable','2021-05-21'),
(6,1,'5914 € Größe semi;colon','2021-12-14'),
(7,4,'7530 it\'s a \"b\" Größe a \"b\"','2019-09-04'),
(8,3,'8357 \\N semi;colon','2021-04-10');
/*!40000 ALTER TABLE `employee` ENABLE KEYS */;
UNLOCK TABLES;

--
-- Temporary table structure for view `everybody`
--

DROP TABLE IF EXISTS `everybody`;
/*!50001 DROP VIEW IF EXISTS `everybody`*/;
SET @saved_cs_client     = @@character_set_client;
SET character_set_client = utf8mb4;
/*!50001 CREATE VIEW `everybody` AS SELECT
 NULL AS `kind`,
 NULL AS `id` */;
SET character_set_client = @saved_cs_client;

--
-- Table structure for table `exchange_rate`
--

DROP TABLE IF EXISTS `exchange_rate`;
/*!40101 SET @saved_cs_client     = @@character_set_client */;
/*!40101 SET character_set_client = utf8mb4 */;
CREATE TABLE `exchange_rate` (
  `currency` char(3) CHARACTER SET ascii COLLATE ascii_bin NOT NULL,
  `day` date NOT NULL,
  `rate` decimal(18,8) NOT NULL,
  PRIMARY KEY (`currency`,`day`),
  CONSTRAINT `exchange_rate_ibfk_1` FOREIGN KEY (`currency`) REFERENCES `currency` (`code`) ON UPDATE CASCADE
) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_general_ci;
/*!40101 SET character_set_client = @saved_cs_client */;

--
-- Dumping data for table `exchange_rate`
--

LOCK TABLES `exchange_rate` WRITE;
/*!40000 ALTER TABLE `exchange_rate` DISABLE KEYS */;
INSERT INTO `exchange_rate` VALUES
('bez','2020-12-18',677.19000000),
('bez','2021-06-10',346.40000000),
('der','2020-03-22',826.03000000),
('jcv','2019-10-05',940.11000000),
('nep','2020-07-23',384.67000000),
('nep','2020-08-04',361.93000000),
('nij','2021-03-14',859.17000000),
('sie','2021-06-25',286.39000000);
/*!40000 ALTER TABLE `exchange_rate` ENABLE KEYS */;
UNLOCK TABLES;

--
-- Table structure for table `legacy_contract`
--

DROP TABLE IF EXISTS `legacy_contract`;
/*!40101 SET @saved_cs_client     = @@character_set_client */;
/*!40101 SET character_set_client = utf8mb4 */;
CREATE TABLE `legacy_contract` (
  `id` int(11) NOT NULL AUTO_INCREMENT,
  `signed` date NOT NULL DEFAULT '0000-00-00',
  `ended` datetime NOT NULL,
  PRIMARY KEY (`id`)
) ENGINE=InnoDB AUTO_INCREMENT=11 DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_general_ci;
/*!40101 SET character_set_client = @saved_cs_client */;

--
-- Dumping data for table `legacy_contract`
--

LOCK TABLES `legacy_contract` WRITE;
/*!40000 ALTER TABLE `legacy_contract` DISABLE KEYS */;
INSERT INTO `legacy_contract` VALUES
(1,'2020-11-27','2020-04-17 22:19:45'),
(2,'2019-02-03','2019-04-01 20:38:30'),
(3,'2019-06-18','2020-09-25 07:41:49'),
(4,'2022-01-04','2021-01-02 11:40:59'),
(5,'2021-03-21','2020-05-13 11:34:39'),
(6,'2021-04-20','2022-01-07 06:11:06'),
(7,'2022-01-02','2020-12-07 10:38:32'),
(8,'2021-04-13','2020-05-09 03:33:30'),
(9,'0000-00-00','0000-00-00 00:00:00'),
(10,'0000-00-00','2020-02-29 00:00:00');
/*!40000 ALTER TABLE `legacy_contract` ENABLE KEYS */;
UNLOCK TABLES;

--
-- Table structure for table `login`
--

DROP TABLE IF EXISTS `login`;
/*!40101 SET @saved_cs_client     = @@character_set_client */;
/*!40101 SET character_set_client = utf8mb4 */;
CREATE TABLE `login` (
  `token` binary(16) NOT NULL,
  `customer_id` bigint(20) unsigned NOT NULL,
  `peer` varbinary(16) DEFAULT NULL,
  `started_at` timestamp(3) NULL DEFAULT NULL,
  `is_remembered` bit(1) NOT NULL DEFAULT b'0',
  `rights` bit(12) DEFAULT b'101',
  PRIMARY KEY (`token`),
  KEY `customer_id` (`customer_id`),
  CONSTRAINT `login_ibfk_1` FOREIGN KEY (`customer_id`) REFERENCES `Customer` (`CustomerId`)
) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_general_ci;
/*!40101 SET character_set_client = @saved_cs_client */;

--
-- Dumping data for table `login`
--

LOCK TABLES `login` WRITE;
/*!40000 ALTER TABLE `login` DISABLE KEYS */;
INSERT INTO `login` VALUES
(0x0E1E943438AEC1C16B554CD5337C6DAB,1007,NULL,'2019-07-22 18:02:11.125',0x01,0x04C3),
(0x19D2F8D1B3E8D895EBA1574839A8E277,1003,NULL,'2019-08-25 04:15:53.125',0x00,0x0BA6),
(0x39B5D32AD2E6DA228E72F77A261C3E3A,1001,NULL,'2021-05-31 09:59:35.125',0x01,0x02BF),
(0x601445ACA5F3EEDBAA555B2447B479FB,1001,0x4C34D32AD76BBB6B7C8D82A7ED98EFF9,'2021-06-26 12:15:36.125',0x01,0x0BA9),
(0x79EBD8A0727DF58A35CEAAD95CD010BE,1003,0x05CD3F0A5B9DE022A7D5917C1024DA46,'2019-04-14 12:01:52.125',0x00,0x0AA0),
(0xB081A45D6C0C365E456748B34CAD6A37,1005,0x29577CF709F1FB8F55A4FC019FC36CB1,'2021-01-13 19:40:18.125',0x00,0x0857),
(0xB8ED848E473FDADEAB5C99441586B773,1001,0x049A1F68FC7250FB1F24664D2B4D2EEA,'2021-12-02 04:09:57.125',0x00,0x06FE),
(0xE71E18A64813AF1A99D9E52DB3A084A8,1001,0xAFE8B2276CCD70548FC1FE523690CCE4,'2022-01-13 09:28:11.125',0x01,0x0BFE);
/*!40000 ALTER TABLE `login` ENABLE KEYS */;
UNLOCK TABLES;

--
-- Temporary table structure for view `monthly_orders`
--

DROP TABLE IF EXISTS `monthly_orders`;
/*!50001 DROP VIEW IF EXISTS `monthly_orders`*/;
SET @saved_cs_client     = @@character_set_client;
SET character_set_client = utf8mb4;
/*!50001 CREATE VIEW `monthly_orders` AS SELECT
 NULL AS `month`,
 NULL AS `orders`,
 NULL AS `paid` */;
SET character_set_client = @saved_cs_client;

--
-- Temporary table structure for view `on_sale`
--

DROP TABLE IF EXISTS `on_sale`;
/*!50001 DROP VIEW IF EXISTS `on_sale`*/;
SET @saved_cs_client     = @@character_set_client;
SET character_set_client = utf8mb4;
/*!50001 CREATE VIEW `on_sale` AS SELECT
 NULL AS `id`,
 NULL AS `colour` */;
SET character_set_client = @saved_cs_client;

--
-- Table structure for table `order`
--

DROP TABLE IF EXISTS `order`;
/*!40101 SET @saved_cs_client     = @@character_set_client */;
/*!40101 SET character_set_client = utf8mb4 */;
CREATE TABLE `order` (
  `id` bigint(20) unsigned NOT NULL AUTO_INCREMENT,
  `customer_id` bigint(20) unsigned NOT NULL,
  `coupon` varchar(16) DEFAULT NULL,
  `status` enum('open','paid','sent','cancelled') NOT NULL,
  `placed_at` datetime NOT NULL,
  `note` text DEFAULT NULL,
  PRIMARY KEY (`id`),
  KEY `recent` (`placed_at` DESC),
  KEY `customer_id` (`customer_id`),
  KEY `coupon` (`coupon`),
  CONSTRAINT `order_ibfk_1` FOREIGN KEY (`customer_id`) REFERENCES `Customer` (`CustomerId`),
  CONSTRAINT `order_ibfk_2` FOREIGN KEY (`coupon`) REFERENCES `coupon` (`code`)
) ENGINE=InnoDB AUTO_INCREMENT=5000000008 DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_general_ci COMMENT='One purchase';
/*!40101 SET character_set_client = @saved_cs_client */;

--
-- Dumping data for table `order`
--

LOCK TABLES `order` WRITE;
/*!40000 ALTER TABLE `order` DISABLE KEYS */;
INSERT INTO `order` VALUES
(5000000000,1000,'9114 two\nlines','open','2019-10-26 18:12:12','3225 café'),
(5000000001,1007,'2759 cr\r\nlf /* n','paid','2020-06-16 21:55:55','10 日本語 /* no */ a \"b\" NULL'),
(5000000002,1003,'9114 two\nlines','paid','2022-01-23 22:29:41','8812 Anvil brass Anvil 100%'),
(5000000003,1005,NULL,'cancelled','2019-09-12 15:23:56','9143 a \"b\" Größe'),
(5000000004,1006,'3685 Anvil','paid','2019-03-17 23:16:57','2690 brass 100% dowel'),
(5000000005,1005,'3685 Anvil','paid','2020-12-17 17:55:50','2368 (1,2),('),
(5000000006,1004,'1646 it\'s two\nli','open','2020-08-24 20:17:19','7563 🙂'),
(5000000007,1005,'9114 two\nlines','cancelled','2021-01-07 23:20:16','7255 two\nlines 🙂');
/*!40000 ALTER TABLE `order` ENABLE KEYS */;
UNLOCK TABLES;

--
-- Table structure for table `order_line`
--

DROP TABLE IF EXISTS `order_line`;
/*!40101 SET @saved_cs_client     = @@character_set_client */;
/*!40101 SET character_set_client = utf8mb4 */;
CREATE TABLE `order_line` (
  `order_id` bigint(20) unsigned NOT NULL,
  `line` smallint(5) unsigned NOT NULL,
  `product_id` int(11) NOT NULL,
  `quantity` smallint(5) unsigned NOT NULL DEFAULT 1,
  `price` decimal(10,2) NOT NULL,
  PRIMARY KEY (`order_id`,`line`),
  KEY `product_id` (`product_id`),
  CONSTRAINT `order_line_ibfk_1` FOREIGN KEY (`order_id`) REFERENCES `order` (`id`) ON DELETE CASCADE,
  CONSTRAINT `order_line_ibfk_2` FOREIGN KEY (`product_id`) REFERENCES `product` (`id`)
) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_general_ci;
/*!40101 SET character_set_client = @saved_cs_client */;

--
-- Dumping data for table `order_line`
--

LOCK TABLES `order_line` WRITE;
/*!40000 ALTER TABLE `order_line` DISABLE KEYS */;
INSERT INTO `order_line` VALUES
(5000000000,17,2,60,778.94),
(5000000000,87,8,18,34.66),
(5000000001,65535,2,50,263.04),
(5000000003,31,4,0,995.77),
(5000000005,56,2,65535,70.00),
(5000000005,97,8,42,216.77),
(5000000006,63,7,70,490.38),
(5000000006,65535,8,24,104.32);
/*!40000 ALTER TABLE `order_line` ENABLE KEYS */;
UNLOCK TABLES;

--
-- Temporary table structure for view `order_total`
--

DROP TABLE IF EXISTS `order_total`;
/*!50001 DROP VIEW IF EXISTS `order_total`*/;
SET @saved_cs_client     = @@character_set_client;
SET character_set_client = utf8mb4;
/*!50001 CREATE VIEW `order_total` AS SELECT
 NULL AS `id`,
 NULL AS `customer_id`,
 NULL AS `status`,
 NULL AS `total`,
 NULL AS `lines` */;
SET character_set_client = @saved_cs_client;

--
-- Table structure for table `page_view`
--

DROP TABLE IF EXISTS `page_view`;
/*!40101 SET @saved_cs_client     = @@character_set_client */;
/*!40101 SET character_set_client = utf8mb4 */;
CREATE TABLE `page_view` (
  `seen_at` datetime NOT NULL,
  `path` varchar(255) NOT NULL,
  `visitor_hash` bigint(20) unsigned NOT NULL,
  KEY `seen` (`seen_at`)
) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_general_ci COMMENT='Has no key'
 PARTITION BY HASH (year(`seen_at`))
PARTITIONS 2;
/*!40101 SET character_set_client = @saved_cs_client */;

--
-- Dumping data for table `page_view`
--

LOCK TABLES `page_view` WRITE;
/*!40000 ALTER TABLE `page_view` DISABLE KEYS */;
INSERT INTO `page_view` VALUES
('2020-09-26 05:50:17','4741 two\nlines 日本語',21),
('2020-01-20 11:33:46','9661 🙂 \\.',46),
('2021-03-06 15:22:15','1491 tab	here',10),
('2021-02-07 16:29:13','8087 tab	here it\'s 日本語 dowel',1),
('2021-11-04 19:20:09','6598 dowel',63),
('2019-02-02 17:11:45','5268 Größe \\N',6),
('2019-02-18 10:10:54','6461 € (1,2),( Anvil (1,2),(',30),
('2019-09-25 17:51:24','7464 a \"b\"',95);
/*!40000 ALTER TABLE `page_view` ENABLE KEYS */;
UNLOCK TABLES;

--
-- Table structure for table `payment`
--

DROP TABLE IF EXISTS `payment`;
/*!40101 SET @saved_cs_client     = @@character_set_client */;
/*!40101 SET character_set_client = utf8mb4 */;
CREATE TABLE `payment` (
  `id` char(36) NOT NULL DEFAULT uuid(),
  `order_id` bigint(20) unsigned NOT NULL,
  `amount` decimal(12,2) NOT NULL,
  `answer` longtext CHARACTER SET utf8mb4 COLLATE utf8mb4_bin DEFAULT NULL CHECK (json_valid(`answer`)),
  PRIMARY KEY (`id`),
  KEY `order_id` (`order_id`),
  CONSTRAINT `payment_ibfk_1` FOREIGN KEY (`order_id`) REFERENCES `order` (`id`)
) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_general_ci;
/*!40101 SET character_set_client = @saved_cs_client */;

--
-- Dumping data for table `payment`
--

LOCK TABLES `payment` WRITE;
/*!40000 ALTER TABLE `payment` DISABLE KEYS */;
INSERT INTO `payment` VALUES
('1616 \\N \Z Anvil €',5000000002,210.00,'{\"colour\": \"6836 brass dowel 100\", \"sizes\": [1, 2.5, null]}'),
('2044 \\. \Z a \"b\"',5000000006,495.89,'{\"colour\": \"549 brass dowel 100%\", \"sizes\": [1, 2.5, null]}'),
('2467 \\.',5000000003,211.67,'{\"colour\": \"5971 semi;colon\", \"sizes\": [1, 2.5, null]}'),
('426 semi;colon two\nlines 100%',5000000007,161.30,'{\"colour\": \"7756 it\'s cr\\r\\nlf\", \"sizes\": [1, 2.5, null]}'),
('4715 (1,2),( café 日本語 🙂',5000000003,276.58,NULL),
('8104 Cable café',5000000004,971.77,'{\"colour\": \"4112 \\u65e5\\u672c\\u8a9e caf\\u00e9 -- no\", \"sizes\": [1, 2.5, null]}'),
('9212 tab	here cr\r\nlf back\\slash 日本語',5000000005,772.69,'{\"colour\": \"7670 tab\\there caf\\u00e9 C\", \"sizes\": [1, 2.5, null]}'),
('996 /* no */ dowel',5000000005,226.67,'{\"colour\": \"1535 Gr\\u00f6\\u00dfe\", \"sizes\": [1, 2.5, null]}');
/*!40000 ALTER TABLE `payment` ENABLE KEYS */;
UNLOCK TABLES;

--
-- Table structure for table `product`
--

DROP TABLE IF EXISTS `product`;
/*!40101 SET @saved_cs_client     = @@character_set_client */;
/*!40101 SET character_set_client = utf8mb4 */;
CREATE TABLE `product` (
  `id` int(11) NOT NULL AUTO_INCREMENT,
  `sku` varchar(24) CHARACTER SET utf8mb4 COLLATE utf8mb4_bin NOT NULL,
  `category_id` smallint(5) unsigned DEFAULT NULL,
  `name` varchar(120) NOT NULL,
  `description` mediumtext DEFAULT NULL,
  `price` decimal(10,2) NOT NULL COMMENT 'Without tax,\nin the shop''s currency \\ unit',
  `gross` decimal(12,2) GENERATED ALWAYS AS (round(`price` * 1.19,2)) STORED,
  `labels` set('new','sale','fragile') NOT NULL DEFAULT '',
  `attributes` longtext CHARACTER SET utf8mb4 COLLATE utf8mb4_bin DEFAULT NULL CHECK (json_valid(`attributes`)),
  PRIMARY KEY (`id`),
  UNIQUE KEY `sku` (`sku`),
  KEY `name` (`name`),
  KEY `category_id` (`category_id`),
  FULLTEXT KEY `words` (`name`,`description`),
  CONSTRAINT `product_ibfk_1` FOREIGN KEY (`category_id`) REFERENCES `category` (`id`),
  CONSTRAINT `price_is_sane` CHECK (`price` >= 0)
) ENGINE=InnoDB AUTO_INCREMENT=9 DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_general_ci COMMENT='What is sold';
/*!40101 SET character_set_client = @saved_cs_client */;

--
-- Dumping data for table `product`
--

LOCK TABLES `product` WRITE;
/*!40000 ALTER TABLE `product` DISABLE KEYS */;
INSERT INTO `product` VALUES
(1,'5254 日本語 Cable 100% 日本語',4,'7971 café semi;colon','8258 back\\slash semi;colon',192.25,228.78,'new','{\"colour\": \"3706 \\u65e5\\u672c\\u8a9e \\u65e5\\u672c\\u8a9e two\\nlin\", \"sizes\": [1, 2.5, null]}'),
(2,'1126 Cable dowel two\nlin',1,'4003 \\.','1401 brass',432.89,515.14,'fragile','{\"colour\": \"7924 it\'s a \\\"b\\\" 100%\", \"sizes\": [1, 2.5, null]}'),
(3,'2576 Größe',NULL,'2331 tab	here dowel',NULL,92.84,110.48,'new','{\"colour\": \"3470 Gr\\u00f6\\u00dfe (1,2),(\", \"sizes\": [1, 2.5, null]}'),
(4,'7421 \Z /* no */ back\\sla',5,'6478 🙂','394 cr\r\nlf',975.52,1160.87,'sale,fragile','{\"colour\": \"4143 NULL (1,2),(\", \"sizes\": [1, 2.5, null]}'),
(5,'4133 /* no */ -- no semi',1,'6881 🙂 tab	here',NULL,38.05,45.28,'new,fragile','{\"colour\": \"5179 Cable \\u20ac \\u20ac two\\nl\", \"sizes\": [1, 2.5, null]}'),
(6,'3292 two\nlines it\'s € ca',4,'3740 🙂 it\'s','4105 a \"b\"',207.45,246.87,'sale','{\"colour\": \"8803 -- no Gr\\u00f6\\u00dfe two\", \"sizes\": [1, 2.5, null]}'),
(7,'5346 brass \\N Anvil NULL',5,'9868 \\N Größe','5391 two\nlines',830.72,988.56,'fragile','{\"colour\": \"248 -- no\", \"sizes\": [1, 2.5, null]}'),
(8,'8002 100% it\'s 100%',NULL,'9387 Cable cr\r\nlf 日本語','2478 日本語 cr\r\nlf',619.14,736.78,'sale,fragile','{\"colour\": \"5303 back\\\\slash dowe\", \"sizes\": [1, 2.5, null]}');
/*!40000 ALTER TABLE `product` ENABLE KEYS */;
UNLOCK TABLES;

--
-- Table structure for table `product_image`
--

DROP TABLE IF EXISTS `product_image`;
/*!40101 SET @saved_cs_client     = @@character_set_client */;
/*!40101 SET character_set_client = utf8mb4 */;
CREATE TABLE `product_image` (
  `product_id` int(11) NOT NULL,
  `position` tinyint(4) NOT NULL,
  `image` longblob NOT NULL,
  `thumbnail` blob DEFAULT NULL,
  PRIMARY KEY (`product_id`,`position`),
  KEY `thumbnail` (`thumbnail`(8)),
  CONSTRAINT `product_image_ibfk_1` FOREIGN KEY (`product_id`) REFERENCES `product` (`id`) ON DELETE CASCADE
) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_general_ci;
/*!40101 SET character_set_client = @saved_cs_client */;

--
-- Dumping data for table `product_image`
--

LOCK TABLES `product_image` WRITE;
/*!40000 ALTER TABLE `product_image` DISABLE KEYS */;
INSERT INTO `product_image` VALUES
(4,20,0x1581B4A26E4C9A52FAB1CF734840CE664D69A10B156223B973A2FB7BFB2BB9262F080D6E160010B4526ECC51766EE255C43CDB5B9887BFA7F36EB6E1CDD2A35408BCF594800FF12C160245DB325A08F651E4063D51E4E45B144763BAC12B2E854132B32A40F7D508C978A83B9FDEFB485B9709865EF010A6BA4EE4377C58CF72F649B0CF538F362FD1B2B3B41D9953BB9011658E306D094F1C3E185BBB50C171012192E5031DA6F0D64D7BA0C97E5A9804FD13F5ABC916E4CFA567D5AFB72FE78451DCD5B4FD3A8E7A4271EDBEA869E5DF7E561E17F345FFF81D3F43E40C5BA6CFA460CD51C107D2A513B1BE38A72BACAFDCDA47F48402795F144AE66697DA54EA3DDB9A74BF3C2C9F2BB95EBEFB9FE99C550F8986E72C7E64CDC44FD35B73CEC7D35F346761527C49E22764,0x1200F887543CCA4D1E),
(4,32,'',''),
(5,4,0x2A3824D919D9AB2FDD,NULL),
(5,97,0xDEAEB981C32A0FCE91,0xD92F8FE47D571E8B39691E6F8B74BD8FC872645AEB56B69DB6DE5DDE39A2A94121393DB0E12BA6E3D6CBB9D6AE53ED2B463D526A7A0386FBFB262BF77A522E72992E4CDF94AD10EB87E2F0E7B6A66C9BBD98132304C77E960B3D7B3C4EBCDCA320546C250D293880DF1AF604260249188069FA34E3A1BE027A05DF42AADCDB027238C14155BAFC5330B5B5D80760473B0AAC190AC52933185E0B5AD24B669109A635149179AC4DC5B6DFDDB9969438B27B4573A6588862FAE21449A3F815A81206C654017311371868482A6B32D4DE6325E4CD59725F79DF44D8A85572AC0551A36CB14C7F6465F5532BDC4E375119F33C3C3FEFC9876338B54F3674DFCC4B8D43A88BA4FC2C3E4212A9B489FC5D08DB48931D89731D5525B321D544454E801498F975DA0E4211E1C76F8AE3),
(5,127,0x0DC1A90D3D8AB65772,NULL),
(6,15,0x100419D05C3FF60FB1,0x8F7A1457F3218C7A84),
(7,35,'',0x97846DF33B4BF755A0),
(7,78,0x7F2EDE10FC67373AC0A2F649239D5B8E54E4EF3C6B99948B8E4B4B806E390E7AB618460ED0418CB1738AE4422EAEBAD3220070E5A7B8D601B953F79737B88F2ABA25E8E6E98CA4CD680F09DEE1C11DEA21343111FF9142E9DF73850A9827F9DB16745F4868E4EF98C0BFED308C8E0BF6C923136EC724B29895CEFCBDBAD4AECA3E43A99FDA296D7938525D408DC30A020B00018F02AB4333C768729F5DEA4ECD720908EC539759E95E36A7C804338529721BC80259384E5E382CD61A2680F1079DEB07D14C10ECC7C162403C2BB4DB1B9E4717420D051D84B437B8F57A001B049F7E68E8CB64608B398002F8C2BC13EFF15E93F8059726442D258722795C5C04EF2B1B9AD360F78BD1F3824D7FEBEF9C9F08D57919306707C9E2EAA1C966EFD664D1B367241E4D43398EE402,NULL);
/*!40000 ALTER TABLE `product_image` ENABLE KEYS */;
UNLOCK TABLES;

--
-- Temporary table structure for view `product_rating`
--

DROP TABLE IF EXISTS `product_rating`;
/*!50001 DROP VIEW IF EXISTS `product_rating`*/;
SET @saved_cs_client     = @@character_set_client;
SET character_set_client = utf8mb4;
/*!50001 CREATE VIEW `product_rating` AS SELECT
 NULL AS `id`,
 NULL AS `stars`,
 NULL AS `verified`,
 NULL AS `reviews`,
 NULL AS `third` */;
SET character_set_client = @saved_cs_client;

--
-- Table structure for table `product_supplier`
--

DROP TABLE IF EXISTS `product_supplier`;
/*!40101 SET @saved_cs_client     = @@character_set_client */;
/*!40101 SET character_set_client = utf8mb4 */;
CREATE TABLE `product_supplier` (
  `product_id` int(11) NOT NULL,
  `supplier_id` mediumint(9) NOT NULL,
  `cost` decimal(9,4) unsigned DEFAULT NULL,
  PRIMARY KEY (`product_id`,`supplier_id`),
  KEY `supplier_id` (`supplier_id`),
  CONSTRAINT `product_supplier_ibfk_1` FOREIGN KEY (`product_id`) REFERENCES `product` (`id`),
  CONSTRAINT `product_supplier_ibfk_2` FOREIGN KEY (`supplier_id`) REFERENCES `supplier` (`id`)
) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_general_ci;
/*!40101 SET character_set_client = @saved_cs_client */;

--
-- Dumping data for table `product_supplier`
--

LOCK TABLES `product_supplier` WRITE;
/*!40000 ALTER TABLE `product_supplier` DISABLE KEYS */;
INSERT INTO `product_supplier` VALUES
(1,1,31.3400),
(3,2,346.4100),
(3,8,632.0100),
(4,1,562.7900),
(7,4,475.4700),
(8,2,NULL),
(8,3,771.7000),
(8,4,712.5600);
/*!40000 ALTER TABLE `product_supplier` ENABLE KEYS */;
UNLOCK TABLES;

--
-- Table structure for table `product_tag`
--

DROP TABLE IF EXISTS `product_tag`;
/*!40101 SET @saved_cs_client     = @@character_set_client */;
/*!40101 SET character_set_client = utf8mb4 */;
CREATE TABLE `product_tag` (
  `product_id` int(11) NOT NULL,
  `tag_id` int(11) NOT NULL,
  PRIMARY KEY (`product_id`,`tag_id`),
  KEY `tag_id` (`tag_id`),
  CONSTRAINT `product_tag_ibfk_1` FOREIGN KEY (`product_id`) REFERENCES `product` (`id`),
  CONSTRAINT `product_tag_ibfk_2` FOREIGN KEY (`tag_id`) REFERENCES `tag` (`id`)
) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_general_ci;
/*!40101 SET character_set_client = @saved_cs_client */;

--
-- Dumping data for table `product_tag`
--

LOCK TABLES `product_tag` WRITE;
/*!40000 ALTER TABLE `product_tag` DISABLE KEYS */;
INSERT INTO `product_tag` VALUES
(2,1),
(2,8),
(3,6),
(5,2),
(7,4),
(7,5),
(7,7);
/*!40000 ALTER TABLE `product_tag` ENABLE KEYS */;
UNLOCK TABLES;

--
-- Table structure for table `refund`
--

DROP TABLE IF EXISTS `refund`;
/*!40101 SET @saved_cs_client     = @@character_set_client */;
/*!40101 SET character_set_client = utf8mb4 */;
CREATE TABLE `refund` (
  `id` int(11) NOT NULL AUTO_INCREMENT,
  `payment_id` char(36) NOT NULL,
  `reason` longtext DEFAULT NULL,
  PRIMARY KEY (`id`),
  UNIQUE KEY `payment_id` (`payment_id`),
  CONSTRAINT `refund_ibfk_1` FOREIGN KEY (`payment_id`) REFERENCES `payment` (`id`)
) ENGINE=InnoDB AUTO_INCREMENT=9 DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_general_ci;
/*!40101 SET character_set_client = @saved_cs_client */;

--
-- Dumping data for table `refund`
--

LOCK TABLES `refund` WRITE;
/*!40000 ALTER TABLE `refund` DISABLE KEYS */;
INSERT INTO `refund` VALUES
(1,'426 semi;colon two\nlines 100%','5506 back\\slash \Z tab	here €'),
(2,'2467 \\.',NULL),
(3,'1616 \\N \Z Anvil €','4878 \\. Cable'),
(4,'2044 \\. \Z a \"b\"','6502 Cable Cable');
/*!40000 ALTER TABLE `refund` ENABLE KEYS */;
UNLOCK TABLES;

--
-- Table structure for table `review`
--

DROP TABLE IF EXISTS `review`;
/*!40101 SET @saved_cs_client     = @@character_set_client */;
/*!40101 SET character_set_client = utf8mb4 */;
CREATE TABLE `review` (
  `id` int(11) NOT NULL AUTO_INCREMENT,
  `product_id` int(11) NOT NULL,
  `customer_id` bigint(20) unsigned DEFAULT NULL,
  `stars` tinyint(3) unsigned NOT NULL,
  `is_verified` tinyint(1) DEFAULT NULL,
  `body` text DEFAULT NULL,
  PRIMARY KEY (`id`),
  UNIQUE KEY `once` (`product_id`,`customer_id`),
  KEY `customer_id` (`customer_id`),
  CONSTRAINT `review_ibfk_1` FOREIGN KEY (`product_id`) REFERENCES `product` (`id`),
  CONSTRAINT `review_ibfk_2` FOREIGN KEY (`customer_id`) REFERENCES `Customer` (`CustomerId`) ON DELETE SET NULL
) ENGINE=InnoDB AUTO_INCREMENT=9 DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_general_ci;
/*!40101 SET character_set_client = @saved_cs_client */;

--
-- Dumping data for table `review`
--

LOCK TABLES `review` WRITE;
/*!40000 ALTER TABLE `review` DISABLE KEYS */;
INSERT INTO `review` VALUES
(1,1,1007,0,NULL,'2794 café it\'s it\'s back\\slash'),
(2,4,1001,21,0,'3013 it\'s a \"b\" it\'s Größe'),
(3,1,1005,84,0,'1030 two\nlines tab	here back\\slash'),
(4,7,NULL,47,NULL,'58 \\. /* no */'),
(5,8,1000,80,1,'4007 cr\r\nlf'),
(6,7,1000,255,1,'4451 🙂 back\\slash a \"b\" tab	here'),
(7,1,1004,255,0,'7161 NULL 日本語 100% Anvil'),
(8,1,NULL,255,1,'3977 (1,2),( NULL it\'s');
/*!40000 ALTER TABLE `review` ENABLE KEYS */;
UNLOCK TABLES;

--
-- Table structure for table `setting`
--

DROP TABLE IF EXISTS `setting`;
/*!40101 SET @saved_cs_client     = @@character_set_client */;
/*!40101 SET character_set_client = utf8mb4 */;
CREATE TABLE `setting` (
  `key` varchar(64) NOT NULL,
  `value` text DEFAULT NULL,
  PRIMARY KEY (`key`)
) ENGINE=MyISAM DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_general_ci;
/*!40101 SET character_set_client = @saved_cs_client */;

--
-- Dumping data for table `setting`
--

LOCK TABLES `setting` WRITE;
/*!40000 ALTER TABLE `setting` DISABLE KEYS */;
INSERT INTO `setting` VALUES
('1368 brass (1,2),( 日本語 (1,2),(','9871 日本語 日本語'),
('1275 semi;colon Größe a \"b\"','3220 Größe café two\nlines 🙂'),
('4801 日本語 \\.','3201 café'),
('3817 tab	here','9822 two\nlines back\\slash 100%'),
('6582 two\nlines tab	here brass',NULL),
('5593 tab	here it\'s back\\slash semi;colon','9347 cr\r\nlf /* no */'),
('4437 cr\r\nlf','5495 100%'),
('358 a \"b\" NULL café',NULL);
/*!40000 ALTER TABLE `setting` ENABLE KEYS */;
UNLOCK TABLES;

--
-- Table structure for table `shelf`
--

DROP TABLE IF EXISTS `shelf`;
/*!40101 SET @saved_cs_client     = @@character_set_client */;
/*!40101 SET character_set_client = utf8mb4 */;
CREATE TABLE `shelf` (
  `warehouse_id` tinyint(3) unsigned NOT NULL,
  `row` smallint(6) NOT NULL,
  `load in kg` float DEFAULT NULL,
  PRIMARY KEY (`warehouse_id`,`row`),
  CONSTRAINT `shelf_ibfk_1` FOREIGN KEY (`warehouse_id`) REFERENCES `warehouse` (`id`)
) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_general_ci;
/*!40101 SET character_set_client = @saved_cs_client */;

--
-- Dumping data for table `shelf`
--

LOCK TABLES `shelf` WRITE;
/*!40000 ALTER TABLE `shelf` DISABLE KEYS */;
INSERT INTO `shelf` VALUES
(1,38,NULL),
(2,8,NULL),
(2,15,-163.25),
(3,53,NULL),
(3,63,122.25),
(4,61,-49),
(7,74,NULL),
(8,70,-140);
/*!40000 ALTER TABLE `shelf` ENABLE KEYS */;
UNLOCK TABLES;

--
-- Table structure for table `shipment`
--

DROP TABLE IF EXISTS `shipment`;
/*!40101 SET @saved_cs_client     = @@character_set_client */;
/*!40101 SET character_set_client = utf8mb4 */;
CREATE TABLE `shipment` (
  `id` int(11) NOT NULL AUTO_INCREMENT,
  `order_id` bigint(20) unsigned NOT NULL,
  `carrier_id` int(11) NOT NULL,
  `sent_on` date NOT NULL,
  `arrived_on` date DEFAULT NULL,
  PRIMARY KEY (`id`),
  KEY `order_id` (`order_id`),
  KEY `carrier_id` (`carrier_id`),
  CONSTRAINT `shipment_ibfk_1` FOREIGN KEY (`order_id`) REFERENCES `order` (`id`),
  CONSTRAINT `shipment_ibfk_2` FOREIGN KEY (`carrier_id`) REFERENCES `carrier` (`id`)
) ENGINE=InnoDB AUTO_INCREMENT=9 DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_general_ci;
/*!40101 SET character_set_client = @saved_cs_client */;

--
-- Dumping data for table `shipment`
--

LOCK TABLES `shipment` WRITE;
/*!40000 ALTER TABLE `shipment` DISABLE KEYS */;
INSERT INTO `shipment` VALUES
(1,5000000002,4,'2020-06-12','2019-03-03'),
(2,5000000001,3,'2020-02-17',NULL),
(3,5000000000,2,'2020-03-11','2019-03-14'),
(4,5000000003,4,'2020-01-29',NULL),
(5,5000000002,2,'2019-10-20',NULL),
(6,5000000001,6,'2019-05-29','2019-03-02'),
(7,5000000003,5,'2020-10-24','2021-01-27'),
(8,5000000004,5,'2019-11-08','2021-10-13');
/*!40000 ALTER TABLE `shipment` ENABLE KEYS */;
UNLOCK TABLES;

--
-- Table structure for table `stock`
--

DROP TABLE IF EXISTS `stock`;
/*!40101 SET @saved_cs_client     = @@character_set_client */;
/*!40101 SET character_set_client = utf8mb4 */;
CREATE TABLE `stock` (
  `id` bigint(20) NOT NULL AUTO_INCREMENT,
  `warehouse_id` tinyint(3) unsigned NOT NULL,
  `row` smallint(6) NOT NULL,
  `product_id` int(11) NOT NULL,
  `amount` mediumint(8) unsigned NOT NULL DEFAULT 0,
  PRIMARY KEY (`id`),
  KEY `warehouse_id` (`warehouse_id`,`row`),
  KEY `product_id` (`product_id`),
  CONSTRAINT `stock_ibfk_1` FOREIGN KEY (`warehouse_id`, `row`) REFERENCES `shelf` (`warehouse_id`, `row`),
  CONSTRAINT `stock_ibfk_2` FOREIGN KEY (`product_id`) REFERENCES `product` (`id`)
) ENGINE=InnoDB AUTO_INCREMENT=9 DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_general_ci;
/*!40101 SET character_set_client = @saved_cs_client */;

--
-- Dumping data for table `stock`
--

LOCK TABLES `stock` WRITE;
/*!40000 ALTER TABLE `stock` DISABLE KEYS */;
INSERT INTO `stock` VALUES
(1,2,8,2,95),
(2,4,61,7,51),
(3,3,63,8,0),
(4,8,70,1,94),
(5,3,53,8,16777215),
(6,8,70,1,15),
(7,8,70,5,0),
(8,8,70,2,72);
/*!40000 ALTER TABLE `stock` ENABLE KEYS */;
UNLOCK TABLES;

--
-- Table structure for table `supplier`
--

DROP TABLE IF EXISTS `supplier`;
/*!40101 SET @saved_cs_client     = @@character_set_client */;
/*!40101 SET character_set_client = utf8mb4 */;
CREATE TABLE `supplier` (
  `id` mediumint(9) NOT NULL AUTO_INCREMENT,
  `name` varchar(80) NOT NULL,
  `founded` year(4) DEFAULT NULL,
  `remark` tinytext DEFAULT NULL,
  PRIMARY KEY (`id`)
) ENGINE=InnoDB AUTO_INCREMENT=9 DEFAULT CHARSET=latin1 COLLATE=latin1_swedish_ci;
/*!40101 SET character_set_client = @saved_cs_client */;

--
-- Dumping data for table `supplier`
--

LOCK TABLES `supplier` WRITE;
/*!40000 ALTER TABLE `supplier` DISABLE KEYS */;
INSERT INTO `supplier` VALUES
(1,'6813 dowel Anvil brass',NULL,'5078 café dowel /* no */'),
(2,'1245 tab	here (1,2),(',2020,'6925 /* no */'),
(3,'9481 two\nlines tab	here it\'s dowel',2020,'4495 Anvil 100%'),
(4,'2521 /* no */ /* no */',2021,'8278 100%'),
(5,'5991 Anvil Anvil back\\slash cr\r\nlf',2020,'8894 it\'s café Größe it\'s'),
(6,'385 a \"b\" Cable (1,2),(',2020,'5197 Größe'),
(7,'5622 cr\r\nlf €',2019,'7084 \\N'),
(8,'7198 -- no Größe -- no',NULL,NULL);
/*!40000 ALTER TABLE `supplier` ENABLE KEYS */;
UNLOCK TABLES;

--
-- Table structure for table `tag`
--

DROP TABLE IF EXISTS `tag`;
/*!40101 SET @saved_cs_client     = @@character_set_client */;
/*!40101 SET character_set_client = utf8mb4 */;
CREATE TABLE `tag` (
  `id` int(11) NOT NULL AUTO_INCREMENT,
  `name` varchar(200) NOT NULL,
  PRIMARY KEY (`id`),
  UNIQUE KEY `name` (`name`(30))
) ENGINE=InnoDB AUTO_INCREMENT=9 DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_general_ci;
/*!40101 SET character_set_client = @saved_cs_client */;

--
-- Dumping data for table `tag`
--

LOCK TABLES `tag` WRITE;
/*!40000 ALTER TABLE `tag` DISABLE KEYS */;
INSERT INTO `tag` VALUES
(1,'3440 -- no /* no */'),
(2,'7873 café Größe Anvil'),
(3,'5724 semi;colon'),
(4,'6959 日本語'),
(5,'726 € Cable Anvil café'),
(6,'9904 NULL'),
(7,'8790 cr\r\nlf /* no */ \\N -- no'),
(8,'513 brass back\\slash');
/*!40000 ALTER TABLE `tag` ENABLE KEYS */;
UNLOCK TABLES;

--
-- Table structure for table `ticket`
--

DROP TABLE IF EXISTS `ticket`;
/*!40101 SET @saved_cs_client     = @@character_set_client */;
/*!40101 SET character_set_client = utf8mb4 */;
CREATE TABLE `ticket` (
  `id` int(11) NOT NULL AUTO_INCREMENT,
  `employee_id` int(11) DEFAULT NULL,
  `status` enum('open','closed') NOT NULL DEFAULT 'open',
  `subject` varchar(200) NOT NULL,
  `touched_at` timestamp NOT NULL DEFAULT current_timestamp() ON UPDATE current_timestamp(),
  PRIMARY KEY (`id`),
  KEY `status` (`status`),
  KEY `employee_id` (`employee_id`),
  CONSTRAINT `ticket_ibfk_1` FOREIGN KEY (`employee_id`) REFERENCES `employee` (`id`)
) ENGINE=InnoDB AUTO_INCREMENT=9 DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_general_ci;
/*!40101 SET character_set_client = @saved_cs_client */;

--
-- Dumping data for table `ticket`
--

LOCK TABLES `ticket` WRITE;
/*!40000 ALTER TABLE `ticket` DISABLE KEYS */;
INSERT INTO `ticket` VALUES
(1,5,'open','7665 100% 100%','2020-11-03 21:10:15'),
(2,4,'open','2383 a \"b\" \Z (1,2),( -- no','2021-07-12 05:07:25'),
(3,4,'closed','3905 🙂 日本語 Cable (1,2),(','2020-01-04 01:10:24'),
(4,1,'open','2196 semi;colon','2019-08-12 12:49:04'),
(5,3,'closed','772 \\N -- no cr\r\nlf two\nlines','2020-04-10 09:32:15'),
(6,1,'closed','4147 €','2019-03-30 13:39:40'),
(7,6,'open','8047 it\'s cr\r\nlf a \"b\"','2019-05-02 04:16:48'),
(8,4,'open','4275 Größe tab	here','2020-09-15 08:59:56');
/*!40000 ALTER TABLE `ticket` ENABLE KEYS */;
UNLOCK TABLES;

--
-- Table structure for table `ticket_status`
--

DROP TABLE IF EXISTS `ticket_status`;
/*!40101 SET @saved_cs_client     = @@character_set_client */;
/*!40101 SET character_set_client = utf8mb4 */;
CREATE TABLE `ticket_status` (
  `ticket_id` int(11) NOT NULL,
  `changed_at` datetime(3) NOT NULL,
  `message` text NOT NULL,
  PRIMARY KEY (`ticket_id`,`changed_at`),
  CONSTRAINT `ticket_status_ibfk_1` FOREIGN KEY (`ticket_id`) REFERENCES `ticket` (`id`)
) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_general_ci COMMENT='Has the name that the type of ticket.status would like';
/*!40101 SET character_set_client = @saved_cs_client */;

--
-- Dumping data for table `ticket_status`
--

LOCK TABLES `ticket_status` WRITE;
/*!40000 ALTER TABLE `ticket_status` DISABLE KEYS */;
INSERT INTO `ticket_status` VALUES
(1,'2021-06-05 14:58:51.125','3818 Anvil \\N'),
(2,'2020-05-14 23:27:59.125','6424 semi;colon brass'),
(3,'2021-02-18 17:16:18.125','4623 \\N'),
(3,'2022-01-27 06:01:52.125','794 \\N'),
(5,'2019-01-24 15:32:47.125','4555 \\. back\\slash 日本語'),
(5,'2020-07-02 15:08:26.125','4425 Cable \Z \Z'),
(7,'2020-12-24 23:14:40.125','7130 dowel'),
(8,'2019-12-05 15:21:54.125','3946 cr\r\nlf back\\slash \\.');
/*!40000 ALTER TABLE `ticket_status` ENABLE KEYS */;
UNLOCK TABLES;

--
-- Table structure for table `warehouse`
--

DROP TABLE IF EXISTS `warehouse`;
/*!40101 SET @saved_cs_client     = @@character_set_client */;
/*!40101 SET character_set_client = utf8mb4 */;
CREATE TABLE `warehouse` (
  `id` tinyint(3) unsigned NOT NULL AUTO_INCREMENT,
  `name` varchar(40) NOT NULL,
  `opens` time NOT NULL DEFAULT '08:00:00',
  `closes` time(3) DEFAULT NULL,
  PRIMARY KEY (`id`)
) ENGINE=InnoDB AUTO_INCREMENT=9 DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_general_ci;
/*!40101 SET character_set_client = @saved_cs_client */;

--
-- Dumping data for table `warehouse`
--

LOCK TABLES `warehouse` WRITE;
/*!40000 ALTER TABLE `warehouse` DISABLE KEYS */;
INSERT INTO `warehouse` VALUES
(1,'3491 -- no semi;colon brass €','07:16:45','00:01:16.125'),
(2,'8687 semi;colon two\nlines','21:23:41','19:03:57.125'),
(3,'69 dowel two\nlines 100% dowel','01:50:43','17:57:21.125'),
(4,'9411 NULL 日本語 back\\slash','15:52:02','23:02:52.125'),
(5,'8264 €','16:50:03','01:20:30.125'),
(6,'562 Anvil','12:37:10','08:04:46.125'),
(7,'3233 cr\r\nlf Anvil café dowel','01:13:32','11:19:27.125'),
(8,'1919 🙂 tab	here \\N','21:32:43','23:59:58.125');
/*!40000 ALTER TABLE `warehouse` ENABLE KEYS */;
UNLOCK TABLES;

--
-- Final view structure for view `active_customer`
--

/*!50001 DROP VIEW IF EXISTS `active_customer`*/;
/*!50001 SET @saved_cs_client          = @@character_set_client */;
/*!50001 SET @saved_cs_results         = @@character_set_results */;
/*!50001 SET @saved_col_connection     = @@collation_connection */;
/*!50001 SET character_set_client      = utf8mb4 */;
/*!50001 SET character_set_results     = utf8mb4 */;
/*!50001 SET collation_connection      = utf8mb4_general_ci */;
/*!50001 CREATE ALGORITHM=UNDEFINED */
/*!50013 DEFINER=`root`@`localhost` SQL SECURITY DEFINER */
/*!50001 VIEW `active_customer` AS select `Customer`.`CustomerId` AS `CustomerId`,`Customer`.`Email` AS `Email`,concat(`Customer`.`tier`,': ',ifnull(year(`Customer`.`born`),'?')) AS `label`,octet_length(`Customer`.`FirstName`) AS `bytes`,char_length(`Customer`.`FirstName`) AS `letters` from `Customer` where `Customer`.`is_active` = 1 and `Customer`.`Email` like '%A%' */;
/*!50001 SET character_set_client      = @saved_cs_client */;
/*!50001 SET character_set_results     = @saved_cs_results */;
/*!50001 SET collation_connection      = @saved_col_connection */;

--
-- Final view structure for view `best_customer`
--

/*!50001 DROP VIEW IF EXISTS `best_customer`*/;
/*!50001 SET @saved_cs_client          = @@character_set_client */;
/*!50001 SET @saved_cs_results         = @@character_set_results */;
/*!50001 SET @saved_col_connection     = @@collation_connection */;
/*!50001 SET character_set_client      = utf8mb4 */;
/*!50001 SET character_set_results     = utf8mb4 */;
/*!50001 SET collation_connection      = utf8mb4_general_ci */;
/*!50001 CREATE ALGORITHM=UNDEFINED */
/*!50013 DEFINER=`root`@`localhost` SQL SECURITY DEFINER */
/*!50001 VIEW `best_customer` AS select `c`.`CustomerId` AS `CustomerId`,`c`.`FullName` AS `FullName`,sum(`t`.`total`) AS `spent`,if(`c`.`is_active`,'yes','no') AS `active` from (`Customer` `c` join `order_total` `t` on(`t`.`customer_id` = `c`.`CustomerId`)) where `t`.`status` <> 'cancelled' group by `c`.`CustomerId`,`c`.`FullName`,`c`.`is_active` having `spent` > 10 */;
/*!50001 SET character_set_client      = @saved_cs_client */;
/*!50001 SET character_set_results     = @saved_cs_results */;
/*!50001 SET collation_connection      = @saved_col_connection */;

--
-- Final view structure for view `delivery`
--

/*!50001 DROP VIEW IF EXISTS `delivery`*/;
/*!50001 SET @saved_cs_client          = @@character_set_client */;
/*!50001 SET @saved_cs_results         = @@character_set_results */;
/*!50001 SET @saved_col_connection     = @@collation_connection */;
/*!50001 SET character_set_client      = utf8mb4 */;
/*!50001 SET character_set_results     = utf8mb4 */;
/*!50001 SET collation_connection      = utf8mb4_general_ci */;
/*!50001 CREATE ALGORITHM=UNDEFINED */
/*!50013 DEFINER=`root`@`localhost` SQL SECURITY DEFINER */
/*!50001 VIEW `delivery` AS select `s`.`id` AS `id`,to_days(`s`.`arrived_on`) - to_days(`s`.`sent_on`) AS `days`,timestampdiff(DAY,`o`.`placed_at`,`s`.`sent_on`) AS `waited`,`s`.`sent_on` + interval 14 day AS `due`,greatest(`s`.`sent_on`,`s`.`arrived_on`) AS `latest`,case when `s`.`arrived_on` is null then 'on its way' else `c`.`name` end AS `state` from ((`shipment` `s` join `order` `o` on(`o`.`id` = `s`.`order_id`)) join `carrier` `c` on(`c`.`id` = `s`.`carrier_id`)) */;
/*!50001 SET character_set_client      = @saved_cs_client */;
/*!50001 SET character_set_results     = @saved_cs_results */;
/*!50001 SET collation_connection      = @saved_col_connection */;

--
-- Final view structure for view `everybody`
--

/*!50001 DROP VIEW IF EXISTS `everybody`*/;
/*!50001 SET @saved_cs_client          = @@character_set_client */;
/*!50001 SET @saved_cs_results         = @@character_set_results */;
/*!50001 SET @saved_col_connection     = @@collation_connection */;
/*!50001 SET character_set_client      = utf8mb4 */;
/*!50001 SET character_set_results     = utf8mb4 */;
/*!50001 SET collation_connection      = utf8mb4_general_ci */;
/*!50001 CREATE ALGORITHM=UNDEFINED */
/*!50013 DEFINER=`root`@`localhost` SQL SECURITY DEFINER */
/*!50001 VIEW `everybody` AS select 'customer' AS `kind`,`Customer`.`CustomerId` AS `id` from `Customer` union all select 'employee' AS `employee`,`employee`.`id` AS `id` from `employee` */;
/*!50001 SET character_set_client      = @saved_cs_client */;
/*!50001 SET character_set_results     = @saved_cs_results */;
/*!50001 SET collation_connection      = @saved_col_connection */;

--
-- Final view structure for view `monthly_orders`
--

/*!50001 DROP VIEW IF EXISTS `monthly_orders`*/;
/*!50001 SET @saved_cs_client          = @@character_set_client */;
/*!50001 SET @saved_cs_results         = @@character_set_results */;
/*!50001 SET @saved_col_connection     = @@collation_connection */;
/*!50001 SET character_set_client      = utf8mb4 */;
/*!50001 SET character_set_results     = utf8mb4 */;
/*!50001 SET collation_connection      = utf8mb4_general_ci */;
/*!50001 CREATE ALGORITHM=UNDEFINED */
/*!50013 DEFINER=`root`@`localhost` SQL SECURITY DEFINER */
/*!50001 VIEW `monthly_orders` AS select date_format(`order`.`placed_at`,'%Y-%m') AS `month`,count(0) AS `orders`,sum(`order`.`status` = 'paid') AS `paid` from `order` group by date_format(`order`.`placed_at`,'%Y-%m') */;
/*!50001 SET character_set_client      = @saved_cs_client */;
/*!50001 SET character_set_results     = @saved_cs_results */;
/*!50001 SET collation_connection      = @saved_col_connection */;

--
-- Final view structure for view `on_sale`
--

/*!50001 DROP VIEW IF EXISTS `on_sale`*/;
/*!50001 SET @saved_cs_client          = @@character_set_client */;
/*!50001 SET @saved_cs_results         = @@character_set_results */;
/*!50001 SET @saved_col_connection     = @@collation_connection */;
/*!50001 SET character_set_client      = utf8mb4 */;
/*!50001 SET character_set_results     = utf8mb4 */;
/*!50001 SET collation_connection      = utf8mb4_general_ci */;
/*!50001 CREATE ALGORITHM=UNDEFINED */
/*!50013 DEFINER=`root`@`localhost` SQL SECURITY DEFINER */
/*!50001 VIEW `on_sale` AS select `product`.`id` AS `id`,json_unquote(json_extract(`product`.`attributes`,'$.colour')) AS `colour` from `product` where find_in_set('sale',`product`.`labels`) and !exists(select 1 from `stock` where `stock`.`product_id` = `product`.`id` and `stock`.`amount` = 0 limit 1) */;
/*!50001 SET character_set_client      = @saved_cs_client */;
/*!50001 SET character_set_results     = @saved_cs_results */;
/*!50001 SET collation_connection      = @saved_col_connection */;

--
-- Final view structure for view `order_total`
--

/*!50001 DROP VIEW IF EXISTS `order_total`*/;
/*!50001 SET @saved_cs_client          = @@character_set_client */;
/*!50001 SET @saved_cs_results         = @@character_set_results */;
/*!50001 SET @saved_col_connection     = @@collation_connection */;
/*!50001 SET character_set_client      = utf8mb4 */;
/*!50001 SET character_set_results     = utf8mb4 */;
/*!50001 SET collation_connection      = utf8mb4_general_ci */;
/*!50001 CREATE ALGORITHM=UNDEFINED */
/*!50013 DEFINER=`root`@`localhost` SQL SECURITY DEFINER */
/*!50001 VIEW `order_total` AS select `o`.`id` AS `id`,`o`.`customer_id` AS `customer_id`,`o`.`status` AS `status`,sum(`l`.`quantity` * `l`.`price`) AS `total`,count(0) AS `lines` from (`order` `o` join `order_line` `l` on(`l`.`order_id` = `o`.`id`)) group by `o`.`id`,`o`.`customer_id`,`o`.`status` */;
/*!50001 SET character_set_client      = @saved_cs_client */;
/*!50001 SET character_set_results     = @saved_cs_results */;
/*!50001 SET collation_connection      = @saved_col_connection */;

--
-- Final view structure for view `product_rating`
--

/*!50001 DROP VIEW IF EXISTS `product_rating`*/;
/*!50001 SET @saved_cs_client          = @@character_set_client */;
/*!50001 SET @saved_cs_results         = @@character_set_results */;
/*!50001 SET @saved_col_connection     = @@collation_connection */;
/*!50001 SET character_set_client      = utf8mb4 */;
/*!50001 SET character_set_results     = utf8mb4 */;
/*!50001 SET collation_connection      = utf8mb4_general_ci */;
/*!50001 CREATE ALGORITHM=UNDEFINED */
/*!50013 DEFINER=`root`@`localhost` SQL SECURITY DEFINER */
/*!50001 VIEW `product_rating` AS select `p`.`id` AS `id`,round(avg(`r`.`stars`),2) AS `stars`,sum(`r`.`is_verified`) AS `verified`,group_concat(`r`.`id` order by `r`.`id` ASC separator '|') AS `reviews`,`p`.`price` / 3 AS `third` from (`product` `p` left join `review` `r` on(`r`.`product_id` = `p`.`id`)) group by `p`.`id` */;
/*!50001 SET character_set_client      = @saved_cs_client */;
/*!50001 SET character_set_results     = @saved_cs_results */;
/*!50001 SET collation_connection      = @saved_col_connection */;
/*!40103 SET TIME_ZONE=@OLD_TIME_ZONE */;

/*!40101 SET SQL_MODE=@OLD_SQL_MODE */;
/*!40014 SET FOREIGN_KEY_CHECKS=@OLD_FOREIGN_KEY_CHECKS */;
/*!40014 SET UNIQUE_CHECKS=@OLD_UNIQUE_CHECKS */;
/*!40101 SET CHARACTER_SET_CLIENT=@OLD_CHARACTER_SET_CLIENT */;
/*!40101 SET CHARACTER_SET_RESULTS=@OLD_CHARACTER_SET_RESULTS */;
/*!40101 SET COLLATION_CONNECTION=@OLD_COLLATION_CONNECTION */;
/*!40111 SET SQL_NOTES=@OLD_SQL_NOTES */;

-- Dump completed
